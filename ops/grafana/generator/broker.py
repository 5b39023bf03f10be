"""The dashboard of one broker: requests, replication and resources."""

from __future__ import annotations

from typing import Final

from ops.grafana.generator.broker_machine import MACHINE, ZOOKEEPER
from ops.grafana.generator.model import (
    CLUSTER,
    Dashboard,
    Panel,
    Row,
    Variable,
    bad_below,
    bad_from,
    stat,
)
from ops.grafana.generator.tiers import TIERS

_STATE: Final = Row(
    title="Overview",
    panels=(
        stat(
            "Reachable",
            'up{job="raftkafka", cluster="$cluster", instance="$node"}',
            "0 means that the node cannot be scraped. It is down, stuck or unreachable.",
            "node-down",
            unit="bool",
            steps=bad_below(1),
        ),
        stat(
            "Started",
            'process_start_time_seconds{job="raftkafka", cluster="$cluster", instance="$node"} * 1000',
            "If the start time is always recent, the node keeps restarting. Check the journal.",
            "node-down",
            unit="dateTimeFromNow",
        ),
        stat(
            "Fenced",
            'raftkafka_broker_fenced{cluster="$cluster", instance="$node"}',
            "A fenced broker cannot lead. This is normal right after a start. Later it means that heartbeats are not "
            "arriving.",
            "node-down",
            unit="bool",
            steps=bad_from(1),
        ),
        stat(
            "Replicas",
            'raftkafka_partitions{cluster="$cluster", instance="$node"}',
            "Partitions on this node. Thousands of them use more memory and slow down restarts.",
            "under-replicated",
        ),
        stat(
            "Leaders",
            'raftkafka_leader_partitions{cluster="$cluster", instance="$node"}',
            "Partitions that this broker leads. If an active broker leads none, run `rk cluster elect-leaders`.",
            "under-replicated",
        ),
        stat(
            "Offline replicas",
            'raftkafka_offline_replicas{cluster="$cluster", instance="$node"}',
            "Replicas that are damaged or in an offline log directory.",
            "log-directory-offline",
            steps=bad_from(1),
        ),
    ),
)
_REQUESTS: Final = Row(
    title="Requests and replication",
    panels=(
        Panel(
            title="Requests, by API",
            unit="reqps",
            queries={
                "{{api}}": "sum by (api) (rate(raftkafka_request_duration_seconds_count"
                '{cluster="$cluster", instance="$node"}[$__rate_interval]))',
            },
            description="Many requests for few records suggest poor batching (linger_ms). Frequent Metadata requests "
            "suggest reconnects.",
            runbook="event-loop-stalls",
        ),
        Panel(
            title="Request duration, p99",
            unit="s",
            queries={
                "{{api}}": "histogram_quantile(0.99, sum by (api, le) (rate(raftkafka_request_duration_seconds_bucket"
                '{cluster="$cluster", instance="$node"}[$__rate_interval])))',
            },
            description="Fetch and JoinGroup wait by design. If only Produce rises, check fsyncs and followers.",
            runbook="slow-sync",
        ),
        Panel(
            title="Request duration, median",
            unit="s",
            queries={
                "{{api}}": "histogram_quantile(0.5, sum by (api, le) (rate(raftkafka_request_duration_seconds_bucket"
                '{cluster="$cluster", instance="$node"}[$__rate_interval])))',
            },
            description="If the median rises with p99, the node is overloaded. If only p99 rises, look for disk or "
            "event loop stalls.",
            runbook="event-loop-stalls",
        ),
        Panel(
            title="Bytes in and out",
            unit="binBps",
            queries={
                "in, from producers": "sum(rate(raftkafka_partition_bytes_in_total"
                '{cluster="$cluster", instance="$node"}[$__rate_interval]))',
                "out, to consumers and followers": "sum(rate(raftkafka_partition_bytes_out_total"
                '{cluster="$cluster", instance="$node"}[$__rate_interval]))',
            },
            description="Traffic of the partitions that this broker leads. If it far exceeds that of other brokers, "
            "move some leaders.",
            runbook="under-replicated",
        ),
        Panel(
            title="Error responses",
            unit="reqps",
            queries={
                "{{api}} {{error}}": "sum by (api, error) (rate(raftkafka_request_errors_total"
                '{cluster="$cluster", instance="$node"}[$__rate_interval])) > 0',
            },
            description="NOT_LEADER_OR_FOLLOWER is normal just after a failover. KAFKA_STORAGE_ERROR means a failed "
            "or full disk.",
            runbook="log-directory-offline",
            no_data="no errors",
        ),
        Panel(
            title="Requests from Kafka clients",
            unit="reqps",
            queries={
                "{{api}}": 'rate(raftkafka_kafka_requests_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="Many METADATA requests suggest that clients keep reconnecting or ask for a missing topic.",
            runbook="event-loop-stalls",
            no_data="no Kafka clients",
        ),
        Panel(
            title="Share of requests that the driver serves",
            unit="percentunit",
            queries={
                "{{api}}": 'rate(raftkafka_plain_frames_total{cluster="$cluster", instance="$node"}[$__rate_interval])'
                ' / rate(raftkafka_request_duration_seconds_count{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="The other requests are sampled for traces, and cost several times as much.",
            runbook="event-loop-stalls",
            no_data="no such requests",
        ),
        Panel(
            title="Waiting requests",
            unit="short",
            queries={
                "waiting": 'raftkafka_waiting_requests{cluster="$cluster", instance="$node"}',
            },
            description="Most waiting requests come from idle consumers. If Produce duration also rises, followers "
            "are lagging.",
            runbook="under-replicated",
        ),
        Panel(
            title="Connections, by listener",
            unit="short",
            queries={
                "{{listener}}": 'raftkafka_connections{cluster="$cluster", instance="$node"}',
                "{{listener}}, Kafka clients": 'raftkafka_kafka_connections{cluster="$cluster", instance="$node"}',
            },
            description="Steady growth suggests that a client leaks connections.",
            runbook="event-loop-stalls",
        ),
        Panel(
            title="Connections opened, by listener",
            unit="cps",
            queries={
                "{{listener}}": 'rate(raftkafka_connections_opened_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="A high rate with few open connections means that clients keep reconnecting or are refused. "
            "The log has their addresses.",
            runbook="event-loop-stalls",
        ),
        Panel(
            title="Connections closed for invalid requests",
            unit="cps",
            queries={
                "{{listener}}": 'rate(raftkafka_malformed_frames_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="The usual causes are port scans, TCP health checks and TLS clients on a plaintext port. The "
            "log has the address.",
            runbook="node-down",
            no_data="none",
        ),
        Panel(
            title="Refused logins",
            unit="cps",
            queries={
                "{{listener}}": 'rate(raftkafka_login_failures_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="Clients with a wrong password, an invalid token or an unknown mechanism. The audit log names the user and address.",
            runbook="certificate-expiring",
            no_data="none",
        ),
        Panel(
            title="Files that prevent a restart",
            unit="short",
            queries={"problems": 'raftkafka_file_problems{cluster="$cluster", instance="$node"}'},
            description="The node could not return with its present settings, certificates or secret. "
            "rk cluster status names the file.",
            runbook="certificate-expiring",
        ),
        Panel(
            title="Throttled by quotas",
            unit="percentunit",
            queries={
                "{{quota}}": 'rate(raftkafka_quota_throttle_seconds_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="Throttled time per second. `rk config describe` shows the quotas.",
            runbook="consumer-lag-growing",
            no_data="nothing throttled",
        ),
        Panel(
            title="Throttled requests",
            unit="reqps",
            queries={
                "{{quota}}": 'rate(raftkafka_quota_throttles_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="If a fast consumer falls behind, its quota may be too small.",
            runbook="consumer-lag-growing",
            no_data="none",
        ),
        Panel(
            title="ISR changes as leader",
            unit="cps",
            queries={
                "shrinks": 'rate(raftkafka_isr_shrinks_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
                "expansions": 'rate(raftkafka_isr_expands_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="Constant changes mean that a follower cannot keep up with this node.",
            runbook="under-replicated",
        ),
        Panel(
            title="Partitions with missing replicas",
            unit="short",
            queries={
                "under-replicated": 'raftkafka_under_replicated_partitions{cluster="$cluster", instance="$node"}',
                "refuse acks=all": 'raftkafka_under_min_isr_partitions{cluster="$cluster", instance="$node"}',
                "local replicas without a leader": 'raftkafka_partitions_without_leader{cluster="$cluster", instance="$node"}',
            },
            description="`rk why partition` shows which broker is missing and since when.",
            runbook="under-min-isr",
            steps=bad_from(1),
        ),
    ),
)
_FETCHES: Final = Row(
    title="Fetch memory and pacing",
    panels=(
        Panel(
            title="Memory for fetched records",
            unit="bytes",
            queries={
                "{{share}}": 'raftkafka_fetch_memory_bytes{cluster="$cluster", instance="$node"}',
                "{{share}}, limit": 'raftkafka_fetch_memory_max_bytes{cluster="$cluster", instance="$node"}',
            },
            description="Near the limit, responses get smaller. `fetch.memory.max.bytes` raises it.",
            runbook="consumer-lag-growing",
        ),
        Panel(
            title="Fetches that wait for memory",
            unit="short",
            queries={
                "{{share}}, now": 'raftkafka_fetch_memory_waiting_requests{cluster="$cluster", instance="$node"}',
                "{{share}}, per second": 'rate(raftkafka_fetch_memory_waits_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="Waits are normal while many consumers read a backlog. Otherwise, look for slow consumers.",
            runbook="consumer-lag-growing",
        ),
        Panel(
            title="Pacing of librdkafka consumers",
            unit="short",
            queries={
                "fetches per second": 'rate(raftkafka_fetch_paced_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
                "seconds per second": 'rate(raftkafka_fetch_pacing_seconds_total{cluster="$cluster", instance="$node"}[$__rate_interval])',
            },
            description="The node delays these consumers so that their queues do not fill. `fetch.pacing.enable` turns this off.",
            runbook="consumer-lag-growing",
        ),
    ),
)
DASHBOARD: Final = Dashboard(
    uid="raftkafka-broker",
    title="raftkafka / Broker",
    description="The requests, replication and resources of one broker.",
    variables=(CLUSTER, Variable(name="node", label="instance", metric="raftkafka_node_info")),
    rows=(_STATE, _REQUESTS, _FETCHES, MACHINE, TIERS, ZOOKEEPER),
)
