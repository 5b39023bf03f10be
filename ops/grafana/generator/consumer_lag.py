"""The dashboard of consumer groups: lag, progress and rebalances."""

from __future__ import annotations

from typing import Final

from ops.grafana.generator.model import CLUSTER, Dashboard, Panel, Row, Variable, bad_from, stat
from ops.grafana.generator.transactions import TRANSACTIONS

_CHOSEN: Final = 'cluster="$cluster", group=~"$group", topic=~"$topic"'
_NO_COMMITS: Final = "no committed offsets"
_LAG: Final = Row(
    title="Current lag",
    panels=(
        stat(
            "Records behind",
            f"sum(raftkafka:group_topic_lag:records{{{_CHOSEN}}})",
            "Total lag of the selected groups. High lag is a problem only if it keeps growing.",
            "consumer-lag-growing",
            no_data=_NO_COMMITS,
        ),
        stat(
            "Groups behind",
            f"count(sum by (group) (raftkafka:group_topic_lag:records{{{_CHOSEN}}}) > 1000) or vector(0)",
            "Groups that are more than 1000 records behind.",
            "consumer-lag-growing",
            steps=bad_from(1),
        ),
        stat(
            "Members",
            'sum(raftkafka_group_members{cluster="$cluster"})',
            "Members of all groups. If the count is too low, check the consumers' logs for join errors.",
            "consumer-lag-growing",
        ),
        stat(
            "Offset partitions loading",
            'sum(raftkafka_group_partitions_loading{cluster="$cluster"})',
            "Partitions of __consumer_offsets that are loading. A long load suggests a slow disk or very many commits.",
            "slow-sync",
            steps=bad_from(1),
        ),
        stat(
            "Offsets without metrics",
            'sum(raftkafka_group_offsets_without_series{cluster="$cluster"})',
            "The dashboard omits offsets beyond the first 2000 per coordinator. Delete unused groups.",
            "consumer-lag-growing",
            steps=bad_from(1),
        ),
        stat(
            "Commits per second",
            'sum(rate(raftkafka_offset_commits_total{cluster="$cluster"}[$__rate_interval]))',
            "If running consumers do not commit, they will reprocess records after a restart.",
            "consumer-lag-growing",
            unit="ops",
        ),
        Panel(
            title="Lag, by group and topic",
            unit="short",
            queries={
                "{{group}} {{topic}}": f"raftkafka:group_topic_lag:records{{{_CHOSEN}}}",
            },
            description="Steady growth means that the group is slow or stuck. A sawtooth from periodic commits is "
            "normal, as are brief spikes.",
            runbook="consumer-lag-growing",
            width=12,
            height=9,
            no_data=_NO_COMMITS,
        ),
        Panel(
            title="Lag, the ten worst partitions",
            unit="short",
            queries={
                "{{group}} {{topic}}-{{partition}}": f"topk(10, raftkafka:group_lag:records{{{_CHOSEN}}})",
            },
            description="If one partition lags, its consumer is stuck or it has a hot key. If all lag, the group is "
            "too slow.",
            runbook="consumer-lag-growing",
            width=12,
            height=9,
            no_data=_NO_COMMITS,
        ),
    ),
)
_PACE: Final = Row(
    title="Consumer progress",
    panels=(
        Panel(
            title="Records read and written per second",
            unit="cps",
            queries={
                "{{group}} reads {{topic}}": "sum by (group, topic) (deriv(max by (group, topic, partition) "
                f"(raftkafka_group_committed_offset{{{_CHOSEN}}})[10m:]))",
                "written to {{topic}}": 'raftkafka:topic_records_in:rate5m{cluster="$cluster", topic=~"$topic"}',
            },
            description="The read rate comes from ten minutes of commits. If it is too low, add consumers, up to one "
            "per partition. If it is 0, run `rk why group`.",
            runbook="consumer-lag-growing",
            signed=True,
            no_data=_NO_COMMITS,
        ),
        Panel(
            title="Seconds until caught up",
            unit="s",
            queries={
                "{{group}} {{topic}}": f"raftkafka:group_topic_lag:records{{{_CHOSEN}}} "
                f"/ (-deriv(raftkafka:group_topic_lag:records{{{_CHOSEN}}}[10m]) > 0)",
            },
            description="Estimated from the last ten minutes, for groups that are catching up. If it exceeds the "
            "retention, records may be deleted unread.",
            runbook="consumer-lag-growing",
            no_data="no group is catching up",
        ),
        Panel(
            title="Distance from the log start",
            unit="short",
            queries={
                "{{group}} {{topic}}": f"min by (group, topic) (max by (group, topic, partition) (raftkafka_group_committed_offset{{{_CHOSEN}}}) "
                "- on (topic, partition) group_left () max by (topic, partition) "
                '(raftkafka_partition_log_start_offset{cluster="$cluster", topic=~"$topic"}))',
            },
            description="Records between the log start and the group's offset, in its worst partition. If this nears "
            "0, increase retention. Below 0, records were deleted unread.",
            runbook="consumer-lag-growing",
            signed=True,
            no_data=_NO_COMMITS,
        ),
    ),
)
_GROUPS: Final = Row(
    title="Group state",
    panels=(
        Panel(
            title="Groups, by state",
            unit="short",
            queries={
                "{{state}}": 'sum by (state) (raftkafka_groups{cluster="$cluster"})',
            },
            description="A long PreparingRebalance means that a member is slow to poll (max.poll.interval.ms). A long "
            "Reconciling means that a member has not released a partition: `rk why group` names it. Empty groups have "
            "no members.",
            runbook="consumer-lag-growing",
            stacked=True,
            no_data="no groups",
        ),
        Panel(
            title="Rebalances",
            unit="cps",
            queries={
                "generations": 'sum(rate(raftkafka_group_rebalances_total{cluster="$cluster"}[$__rate_interval]))',
            },
            description="If rebalances are frequent, `rk why group` names the members that cause them. Set "
            "group.instance.id to avoid rebalances on restart.",
            runbook="consumer-lag-growing",
        ),
        Panel(
            title="Members, by coordinator",
            unit="short",
            queries={
                "{{instance}}": 'raftkafka_group_members{cluster="$cluster"}',
            },
            description="The leaders of __consumer_offsets coordinate the groups. If one broker has them all, run `rk"
            " cluster elect-leaders`.",
            runbook="under-replicated",
        ),
    ),
)
DASHBOARD: Final = Dashboard(
    uid="raftkafka-consumer-lag",
    title="raftkafka / Consumer lag",
    description="The lag, progress and rebalances of consumer groups.",
    variables=(
        CLUSTER,
        Variable(name="group", label="group", metric="raftkafka_group_committed_offset", several=True),
        Variable(name="topic", label="topic", metric="raftkafka_group_committed_offset", several=True),
    ),
    rows=(_LAG, _PACE, TRANSACTIONS, _GROUPS),
)
