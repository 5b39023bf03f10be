"""The dashboard of links: how far this cluster is behind its sources, and why."""

from __future__ import annotations

from typing import Final

from ops.grafana.generator.model import CLUSTER, Dashboard, Panel, Row, Variable, bad_from, stat, warn_and_bad_from

_CHOSEN: Final = 'cluster="$cluster", link=~"$link"'
_RUNBOOK: Final = "link-lagging"
_NO_LINKS: Final = "no links"


def _of_link(name: str, more: str = "") -> str:
    """Two nodes report a link for a moment while the controller moves."""
    return f"max by (link) (raftkafka_link_{name}{{{_CHOSEN}{more}}})"


_STOPPED: Final = _of_link("topics", ', state="stopped"')
_PAUSED: Final = _of_link("state", ', state="paused"')

_HEALTH: Final = Row(
    title="Health",
    panels=(
        stat(
            "Lag",
            f"sum({_of_link('lag_records')})",
            "The offsets that are not copied yet. Their records are missing here if the source is lost.",
            _RUNBOOK,
            no_data=_NO_LINKS,
        ),
        stat(
            "Silence of the source",
            f"max({_of_link('source_silence_seconds')})",
            "The time since the source last answered the controller. The lag is as old as this answer.",
            _RUNBOOK,
            unit="s",
            steps=warn_and_bad_from(20, 30),
            no_data="no active links",
        ),
        stat(
            "Stopped topics",
            f"sum({_STOPPED})",
            "The source has truncated or deleted these topics. They get no new records until you act.",
            _RUNBOOK,
            steps=bad_from(1),
            no_data=_NO_LINKS,
        ),
        stat(
            "Problems",
            f"sum({_of_link('problems')})",
            "The problems of the links and of their topics. `rk link status` explains each of them.",
            _RUNBOOK,
            steps=bad_from(1),
            no_data=_NO_LINKS,
        ),
        stat(
            "Topics with unknown lag",
            f"sum({_of_link('topics_with_unknown_lag')})",
            "The lag leaves out these topics. A partition has no leader on one side, or the source lacks it.",
            _RUNBOOK,
            steps=bad_from(1),
            no_data=_NO_LINKS,
        ),
        stat(
            "Paused links",
            f"sum({_PAUSED})",
            "A paused link copies nothing. Continue with `rk link resume` before the source's retention deletes records.",
            _RUNBOOK,
            steps=bad_from(1),
            no_data=_NO_LINKS,
        ),
    ),
)

_PROGRESS: Final = Row(
    title="Progress",
    panels=(
        Panel(
            title="Lag, by link",
            unit="short",
            queries={"{{link}}": _of_link("lag_records")},
            description="A lag that stays or grows means that the link is throttled, or too slow for its source.",
            runbook=_RUNBOOK,
            no_data=_NO_LINKS,
        ),
        Panel(
            title="The ten topics with the largest lag",
            unit="short",
            queries={"{{topic}}": f"topk(10, raftkafka:link_topic_lag:records{{{_CHOSEN}}})"},
            description="If only one topic falls behind, look at its partitions with `rk link status --partitions`.",
            runbook=_RUNBOOK,
            no_data=_NO_LINKS,
        ),
        Panel(
            title="Offsets copied",
            unit="cps",
            queries={"{{link}}": f"sum by (link) (raftkafka:link_topic_copied:rate5m{{{_CHOSEN}}})"},
            description="A flat line while the lag grows suggests a throttle, or a full network between the clusters.",
            runbook=_RUNBOOK,
            no_data=_NO_LINKS,
        ),
        Panel(
            title="Topics, by state",
            unit="short",
            queries={"{{state}}": f"sum by (state) (max by (link, state) (raftkafka_link_topics{{{_CHOSEN}}}))"},
            description="Only promoted topics take writes. A promotion passes through promoting or forcing.",
            runbook=_RUNBOOK,
            width=16,
            stacked=True,
            no_data=_NO_LINKS,
        ),
        Panel(
            title="Topics without series",
            unit="short",
            queries={"topics": 'max(raftkafka_link_topics_without_series{cluster="$cluster"})'},
            description="Only the 2000 topics with the largest lag have series. The lag of a link includes the others.",
            runbook=_RUNBOOK,
        ),
    ),
)

DASHBOARD: Final = Dashboard(
    uid="raftkafka-links",
    title="raftkafka / Links",
    description="How far this cluster is behind the clusters that it follows, and what holds it back.",
    variables=(CLUSTER, Variable(name="link", label="link", metric="raftkafka_link_state", several=True)),
    rows=(_HEALTH, _PROGRESS),
)
