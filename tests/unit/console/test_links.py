"""How the JSON API presents a link."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.console.api.links import LinkQuery, ShownLink, description, summary, why_changed
from raftkafka.model.api.links import LinkState, MirrorState
from tests.unit.adapters.link_statuses import link, topic

LINK = link(
    "old",
    topic("b", 4),
    topic("Ab", 0, MirrorState.PROMOTED),
    topic("z", -1, MirrorState.STOPPED, "deleted"),
    topic("c", 9, problem="no leader"),
)


def test_topics_with_a_problem_come_first_and_an_unknown_lag_is_null():
    found = description(LINK, LinkQuery())
    assert [(each.name, each.state, each.lag) for each in found.topics] == [
        ("z", "stopped", None),
        ("c", "copying", 9),
        ("Ab", "promoted", None),
        ("b", "copying", 4),
    ]
    assert (found.link.lag, found.throttle_bytes_per_s) == (None, None)


def test_a_search_and_a_page_leave_the_counts_of_the_link_whole():
    found = description(LINK, LinkQuery(search="B", offset=1, limit=1))
    assert (found.total, [each.name for each in found.topics]) == (2, ["b"])
    of = found.link
    assert (of.topic_count, of.stopped_topic_count, of.promoted_topic_count, of.troubled_topic_count) == (4, 1, 1, 2)


def test_an_unknown_lag_sorts_last():
    found = description(LINK, LinkQuery(sort="lag", descending=True))
    assert [each.name for each in found.topics] == ["c", "b", "Ab", "z"]


def test_a_step_is_refused_for_a_link_other_than_the_one_that_was_shown():
    shown = ShownLink(fingerprint=summary(LINK).fingerprint, state="active")
    paused = replace(LINK, state=LinkState.PAUSED)
    assert why_changed(LINK, shown, LinkState.PAUSED) is why_changed(paused, shown, LinkState.PAUSED) is None
    assert why_changed(paused, shown, LinkState.ACTIVE) == "is paused now"
    for other in (replace(LINK, source_cluster_id="x"), replace(LINK, settings=replace(LINK.settings, topics=("x",)))):
        assert "another source" in why_changed(other, shown, LinkState.PAUSED)
