"""The topic configs that are no attribute of a `LogConfig`, each declared once."""

from __future__ import annotations

from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.queues import APPLICATION_CONFIG, KEYS_CONFIG, RATE_CONFIG
from raftkafka.model.tiers import TIERED_CONFIG
from raftkafka.settings.topics.accepted import (
    BOOLEAN,
    INT64_MAX,
    RATE,
    REPLICAS,
    TEXT,
    VERSION,
    int32,
    int64,
    one_of,
    only,
)
from raftkafka.settings.topics.declaration import BrokerKey, ignored, typed, untyped
from raftkafka.settings.topics.logs import LogValues


@frozen
class TopicValues(LogValues):
    """The values of all topic configs that have a field."""

    # `log_config` turns these into other attributes.

    compression_type: str = typed(
        "compression.type",
        one_of("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
        default="producer",
        meaning="codec of stored batches; `producer` keeps the producer's codec; other values cost broker CPU time for each batch",
        broker=BrokerKey(name="compression.type"),
        mirror_inherits=True,
    )
    timestamp_difference_max_ms: int = typed(
        "message.timestamp.difference.max.ms",
        int64(0),
        default=INT64_MAX,
        meaning="older setting that limits timestamps in both directions; the smaller limit applies",
        broker=BrokerKey(name="log.message.timestamp.difference.max.ms"),
        mirror_inherits=True,
    )

    # Replication. A mirror inherits these only if the source's value is safer: see `config_translation.py`.

    min_insync_replicas: int = typed(
        "min.insync.replicas",
        int32(1),
        default=1,
        meaning="minimum number of in-sync replicas for a write with acks=all; if no broker sets it, 2 with three or more brokers",
        broker=BrokerKey(name="min.insync.replicas", is_cluster_wide=True),
        mirror_inherits=False,
    )
    unclean_leader_election_enable: bool = typed(
        "unclean.leader.election.enable",
        BOOLEAN,
        default=False,
        meaning="allow a replica to become leader even if it lacks acknowledged records",
        broker=BrokerKey(name="unclean.leader.election.enable", is_cluster_wide=True),
        mirror_inherits=False,
    )


_THROTTLED: Final = "replicas whose replication is throttled, as partition:broker,...; `*` for all"

UNTYPED: Final = (
    untyped("leader.replication.throttled.replicas", REPLICAS, default="", meaning=_THROTTLED),
    untyped("follower.replication.throttled.replicas", REPLICAS, default="", meaning=_THROTTLED),
    untyped(
        "errors.deadletterqueue.group.enable",
        BOOLEAN,
        default=False,
        meaning="allow share groups to write their dead letters to this topic",
    ),
    untyped(APPLICATION_CONFIG, TEXT, default="", meaning="the application whose tasks use this topic as a queue"),
    untyped(KEYS_CONFIG, BOOLEAN, default=False, meaning="share groups obey the headers `serial` and `unique`"),
    untyped(RATE_CONFIG, RATE, default="", meaning="the most records that each share group gets, such as `10/s`"),
    untyped(TIERED_CONFIG, BOOLEAN, default=False, meaning="upload closed segments to the object store"),
    untyped("remote.log.copy.disable", BOOLEAN, default=False, meaning="pause uploads and local retention"),
    untyped("remote.log.delete.on.disable", BOOLEAN, default=False, meaning="allow switching tiering off"),
)

STORED_WITHOUT_EFFECT: Final = (
    ignored("file.delete.delay.ms", int64(0), default=60_000, why="the files of a deleted segment are removed at once"),
    ignored("preallocate", BOOLEAN, default=False, why="segments grow as they are written"),
)
"""Every release stores these. A further config without effect belongs in `NOT_STORED`, which needs no feature level."""

_DEFAULT_LEVEL: Final = "codecs use their default compression level"
_FIXED: Final = "the limit is fixed"
_DECOMPRESSED_BYTES: Final = 2_147_483_639

NOT_STORED: Final = (
    ignored("compression.gzip.level", int32(-1, 9), default=1, why=_DEFAULT_LEVEL),
    ignored("compression.lz4.level", int32(1, 17), default=9, why=_DEFAULT_LEVEL),
    ignored("compression.zstd.level", int32(-131_072, 22), default=3, why=_DEFAULT_LEVEL),
    ignored(
        "max.decompressed.message.bytes", only(_DECOMPRESSED_BYTES, _FIXED), default=_DECOMPRESSED_BYTES, why=_FIXED
    ),
    ignored("message.downconversion.enable", BOOLEAN, default=None, why="records go to consumers as they are stored"),
    ignored("message.format.version", VERSION, default=None, why="records are always stored in format 2"),
)
"""DescribeConfigs shows those with a default, which are the ones that Kafka 4.4 has."""
