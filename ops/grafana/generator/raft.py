"""The Raft dashboard: the controller, follower progress and commit latency."""

from __future__ import annotations

from typing import Final

from ops.grafana.generator.model import CLUSTER, Dashboard, Panel, Row, bad_below, bad_from, stat

_LEADER: Final = Row(
    title="Controller and quorum",
    panels=(
        stat(
            "Controller",
            'max(raftkafka_raft_leader_id{cluster="$cluster"})',
            "The broker.id of the Raft leader. At -1 there is none, so restart voters until a majority is up.",
            "no-quorum",
            unit="none",
            steps=bad_below(0),
        ),
        stat(
            "Nodes that know the controller",
            'sum(raftkafka_raft_has_quorum{cluster="$cluster"})',
            "Running nodes that are not counted are cut off. At 0 there is no quorum.",
            "no-quorum",
            steps=bad_below(1),
        ),
        stat(
            "Term",
            'max(raftkafka_raft_term{cluster="$cluster"})',
            "Each election increments the term. Rapid growth means that elections keep failing.",
            "election-storm",
            unit="none",
        ),
        stat(
            "Leader changes in ten minutes",
            'raftkafka:raft_elections:count10m{cluster="$cluster"}',
            "Each election delays metadata changes. Above three, look for a stalling node or packet loss.",
            "election-storm",
            steps=bad_from(4),
        ),
        stat(
            "Voters",
            'max(raftkafka_raft_voters{cluster="$cluster"})',
            "Three voters tolerate one failure, and five tolerate two. An even count should be temporary.",
            "grow-from-3-to-5-voters",
            unit="none",
        ),
        stat(
            "Observers",
            'max(raftkafka_raft_observers{cluster="$cluster"} and on (instance) raftkafka_raft_is_leader{cluster="$cluster"} == 1)',
            "Observers connected to the controller. Any others are down or cannot reach it.",
            "node-down",
            unit="none",
        ),
        Panel(
            title="Leader known to each node",
            unit="none",
            queries={
                "{{instance}}": 'raftkafka_raft_leader_id{cluster="$cluster"}',
            },
            description="All nodes should agree. A node that differs is cut off or has just started. -1 means no "
            "known leader.",
            runbook="no-quorum",
            signed=True,
        ),
        Panel(
            title="Controller over time",
            unit="bool",
            queries={
                "{{instance}}": 'raftkafka_raft_is_leader{cluster="$cluster"}',
            },
            description="Two controllers should never appear for more than one scrape. Frequent changes indicate an "
            "election storm.",
            runbook="election-storm",
            stacked=True,
        ),
        Panel(
            title="Time since last leader contact",
            unit="s",
            queries={
                "{{instance}}": 'raftkafka_raft_leader_silence_seconds{cluster="$cluster"}',
                "{{instance}} back-off": 'raftkafka_raft_backoff_seconds{cluster="$cluster"}',
            },
            description="Time since each node heard from the leader. If one node is high, check its network. If all "
            "are, the leader is stalling. The back-off is the time that a node adds to its timeouts for slow nodes.",
            runbook="election-storm",
            steps=bad_from(1),
        ),
    ),
)
_LOG: Final = Row(
    title="Follower progress",
    panels=(
        Panel(
            title="Entries committed per second",
            unit="cps",
            queries={
                "entries": 'max(deriv(raftkafka_raft_commit_index{cluster="$cluster"}[10m]))',
            },
            description="A quiet cluster commits few entries. Hundreds suggest flapping ISRs or heavy writes to the "
            "ZooKeeper port.",
            runbook="under-replicated",
        ),
        Panel(
            title="Entries a node has not applied",
            unit="short",
            queries={
                "{{instance}}": 'raftkafka_raft_commit_index{cluster="$cluster"} - raftkafka_raft_applied_index{cluster="$cluster"}',
            },
            description="If this stays above 0, the node's event loop is too busy to apply metadata changes.",
            runbook="event-loop-stalls",
        ),
        Panel(
            title="Entries not committed yet",
            unit="short",
            queries={
                "{{instance}}": 'raftkafka_raft_last_index{cluster="$cluster"} - raftkafka_raft_commit_index{cluster="$cluster"}',
            },
            description="If this stays above 0 on the leader, most voters are unreachable or have slow disks.",
            runbook="no-quorum",
        ),
        Panel(
            title="Entries that peers have not acknowledged",
            unit="short",
            queries={
                "node {{peer}}": 'max by (peer) (raftkafka_raft_peer_entries_behind{cluster="$cluster"} '
                'and on (instance) raftkafka_raft_is_leader{cluster="$cluster"} == 1)',
            },
            description="Growth means that the peer is down or its disk is slow. Stop a voter only when the others "
            "are near 0.",
            runbook="node-down",
        ),
        Panel(
            title="Connections between nodes",
            unit="short",
            queries={
                "to node {{peer}}": 'sum by (peer) (raftkafka_raft_peer_connected{cluster="$cluster"})',
            },
            description="Connections to each node. One low value suggests that the node is down. Several suggest a "
            "network partition.",
            runbook="node-down",
        ),
        Panel(
            title="Nodes with a quorum",
            unit="short",
            queries={
                "{{instance}}": 'sum by (instance) (raftkafka_raft_has_quorum{cluster="$cluster"})',
            },
            description="A single node at 0 is isolated. If all are at 0, there is no quorum.",
            runbook="no-quorum",
            stacked=True,
        ),
    ),
)
_COST: Final = Row(
    title="Commit latency",
    panels=(
        Panel(
            title="Time to commit a metadata change",
            unit="s",
            queries={
                "p99": 'raftkafka:raft_commit_seconds:p99_5m{cluster="$cluster"}',
                "median": "histogram_quantile(0.5, sum by (le) (rate(raftkafka_raft_commit_seconds_bucket"
                '{cluster="$cluster"}[$__rate_interval])))',
            },
            description="A commit should take one fsync plus a few milliseconds. A failover needs one or two commits. "
            "If they are slow, check fsyncs and event loops.",
            runbook="slow-sync",
            no_data="no commits",
        ),
        Panel(
            title="Journal fsync time, p99",
            unit="s",
            queries={
                "{{instance}}": 'raftkafka:raft_sync_seconds:p99_5m{cluster="$cluster"}',
            },
            description="One slow voter out of three is harmless. Set `metadata.log.dir` to give the journal its own "
            "disk.",
            runbook="slow-sync",
            steps=bad_from(0.25),
            no_data="no fsyncs",
        ),
        Panel(
            title="Event loop delay, p99",
            unit="s",
            queries={
                "{{instance}}": 'raftkafka:event_loop_delay_seconds:p99_5m{cluster="$cluster"}',
            },
            description="Raft shares the event loop with client traffic. A leader that stalls for a second is "
            "replaced.",
            runbook="event-loop-stalls",
            steps=bad_from(0.25),
        ),
    ),
)
DASHBOARD: Final = Dashboard(
    uid="raftkafka-raft",
    title="raftkafka / Raft",
    description="The controller, follower progress and commit latency.",
    variables=(CLUSTER,),
    rows=(_LEADER, _LOG, _COST),
)
