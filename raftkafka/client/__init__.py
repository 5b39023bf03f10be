"""The asyncio client - connection, routing, producer, consumer, admin.

Names are imported on first use, because a node needs only the connection and each command needs only part of the client.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.configs import ConfigResource
    from raftkafka.client.admin.link_admin import PartialPromotionError
    from raftkafka.client.admin.offset_resets import (
        ShiftBy,
        ToCurrent,
        ToEarliest,
        ToLatest,
        ToOffset,
        ToOffsets,
        ToTimestamp,
    )
    from raftkafka.client.admin.redrive import SkippedLetter
    from raftkafka.client.admin.transaction_types import AbortTransactionSpec
    from raftkafka.client.consumer.consumer import Consumer
    from raftkafka.client.consumer.group.errors import (
        CommitFailedError,
        FencedInstanceIdError,
        RebalanceInProgressError,
    )
    from raftkafka.client.consumer.group.listener import ConsumerRebalanceListener
    from raftkafka.client.producer.blocking import BlockingProducer
    from raftkafka.client.producer.errors import (
        CommitUnknownError,
        FatalProducerError,
        ProducerFencedError,
        TransactionAbortedError,
        TransactionStateError,
    )
    from raftkafka.client.producer.producer import Producer
    from raftkafka.client.retry_later import RetryLater
    from raftkafka.client.share.consumer import ShareConsumer
    from raftkafka.client.share.errors import AcknowledgementFailedError, AcknowledgementFailure, RejectRecord
    from raftkafka.client.types import (
        AuthenticationFailedError,
        BatchMetadata,
        BufferFullError,
        ConsumerRecord,
        NothingToReadError,
        NotReachableError,
        NotRunningError,
        OffsetAndMetadata,
        OffsetAndTimestamp,
        RecordMetadata,
        RecordsLostError,
        ShareRecord,
        TopicPartition,
        WrongThreadError,
    )
    from raftkafka.model.api.backup import BackupSource, StoreAccess
    from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
    from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ResourceType
    from raftkafka.model.api.elections import ElectionType
    from raftkafka.model.api.links import LinkSettings, SourceAccess, SourceTls, SourceTokens
    from raftkafka.model.api.partitions import NewPartitions
    from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaFilter, QuotaMatch, QuotaOperation
    from raftkafka.model.api.replicas import ReplicasOf
    from raftkafka.model.api.scram import ScramDeletion, ScramUpsertion
    from raftkafka.model.api.share_fetch import AcknowledgeType
    from raftkafka.model.api.topics import NewTopic
    from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
    from raftkafka.model.rights import (
        AclBinding,
        AclFilter,
        AclOperation,
        AclPermission,
        AclResourceType,
        PatternType,
        ScramMechanism,
    )

_HOMES = {
    "AbortTransactionSpec": "raftkafka.client.admin.transaction_types",
    "AcknowledgeType": "raftkafka.model.api.share_fetch",
    "AcknowledgementFailedError": "raftkafka.client.share.errors",
    "AcknowledgementFailure": "raftkafka.client.share.errors",
    "AclBinding": "raftkafka.model.rights",
    "AclFilter": "raftkafka.model.rights",
    "AclOperation": "raftkafka.model.rights",
    "AclPermission": "raftkafka.model.rights",
    "AclResourceType": "raftkafka.model.rights",
    "Admin": "raftkafka.client.admin.admin",
    "AlterOperation": "raftkafka.model.api.configs",
    "AlterableConfig": "raftkafka.model.api.configs",
    "ApiError": "raftkafka.model.errors",
    "AuthenticationFailedError": "raftkafka.client.types",
    "BackupSource": "raftkafka.model.api.backup",
    "BatchMetadata": "raftkafka.client.types",
    "BlockingProducer": "raftkafka.client.producer.blocking",
    "BufferFullError": "raftkafka.client.types",
    "CommitFailedError": "raftkafka.client.consumer.group.errors",
    "CommitUnknownError": "raftkafka.client.producer.errors",
    "ConfigResource": "raftkafka.client.admin.configs",
    "Consumer": "raftkafka.client.consumer.consumer",
    "ConsumerRebalanceListener": "raftkafka.client.consumer.group.listener",
    "ConsumerRecord": "raftkafka.client.types",
    "ElectionType": "raftkafka.model.api.elections",
    "ErrorCode": "raftkafka.model.errors",
    "FatalProducerError": "raftkafka.client.producer.errors",
    "FencedInstanceIdError": "raftkafka.client.consumer.group.errors",
    "LinkSettings": "raftkafka.model.api.links",
    "PartialPromotionError": "raftkafka.client.admin.link_admin",
    "RecordsLostError": "raftkafka.client.types",
    "SourceAccess": "raftkafka.model.api.links",
    "SourceTls": "raftkafka.model.api.links",
    "SourceTokens": "raftkafka.model.api.links",
    "NewPartitions": "raftkafka.model.api.partitions",
    "NewTopic": "raftkafka.model.api.topics",
    "NotReachableError": "raftkafka.client.types",
    "NotRunningError": "raftkafka.client.types",
    "NothingToReadError": "raftkafka.client.types",
    "OffsetAndMetadata": "raftkafka.client.types",
    "OffsetAndTimestamp": "raftkafka.client.types",
    "PartitionMetadata": "raftkafka.model.api.cluster",
    "PatternType": "raftkafka.model.rights",
    "Producer": "raftkafka.client.producer.producer",
    "ProducerFencedError": "raftkafka.client.producer.errors",
    "QuotaAlteration": "raftkafka.model.api.quotas",
    "QuotaEntityPart": "raftkafka.model.api.quotas",
    "QuotaFilter": "raftkafka.model.api.quotas",
    "QuotaMatch": "raftkafka.model.api.quotas",
    "QuotaOperation": "raftkafka.model.api.quotas",
    "ReplicasOf": "raftkafka.model.api.replicas",
    "RaftKafkaError": "raftkafka.model.errors",
    "RebalanceInProgressError": "raftkafka.client.consumer.group.errors",
    "RecordMetadata": "raftkafka.client.types",
    "RejectRecord": "raftkafka.client.share.errors",
    "ResourceType": "raftkafka.model.api.configs",
    "RetryLater": "raftkafka.client.retry_later",
    "ScramDeletion": "raftkafka.model.api.scram",
    "ScramMechanism": "raftkafka.model.rights",
    "ScramUpsertion": "raftkafka.model.api.scram",
    "ShareConsumer": "raftkafka.client.share.consumer",
    "ShareRecord": "raftkafka.client.types",
    "ShiftBy": "raftkafka.client.admin.offset_resets",
    "SkippedLetter": "raftkafka.client.admin.redrive",
    "StoreAccess": "raftkafka.model.api.backup",
    "ToCurrent": "raftkafka.client.admin.offset_resets",
    "ToEarliest": "raftkafka.client.admin.offset_resets",
    "ToLatest": "raftkafka.client.admin.offset_resets",
    "ToOffset": "raftkafka.client.admin.offset_resets",
    "ToOffsets": "raftkafka.client.admin.offset_resets",
    "ToTimestamp": "raftkafka.client.admin.offset_resets",
    "TopicMetadata": "raftkafka.model.api.cluster",
    "TopicPartition": "raftkafka.client.types",
    "TransactionAbortedError": "raftkafka.client.producer.errors",
    "TransactionStateError": "raftkafka.client.producer.errors",
    "WrongThreadError": "raftkafka.client.types",
}

__all__ = [
    "AbortTransactionSpec",
    "AcknowledgeType",
    "AcknowledgementFailedError",
    "AcknowledgementFailure",
    "AclBinding",
    "AclFilter",
    "AclOperation",
    "AclPermission",
    "AclResourceType",
    "Admin",
    "AlterOperation",
    "AlterableConfig",
    "ApiError",
    "AuthenticationFailedError",
    "BackupSource",
    "BatchMetadata",
    "BlockingProducer",
    "BufferFullError",
    "CommitFailedError",
    "CommitUnknownError",
    "ConfigResource",
    "Consumer",
    "ConsumerRebalanceListener",
    "ConsumerRecord",
    "ElectionType",
    "ErrorCode",
    "FatalProducerError",
    "FencedInstanceIdError",
    "LinkSettings",
    "NewPartitions",
    "NewTopic",
    "NotReachableError",
    "NotRunningError",
    "NothingToReadError",
    "OffsetAndMetadata",
    "OffsetAndTimestamp",
    "PartialPromotionError",
    "PartitionMetadata",
    "PatternType",
    "Producer",
    "ProducerFencedError",
    "QuotaAlteration",
    "QuotaEntityPart",
    "QuotaFilter",
    "QuotaMatch",
    "QuotaOperation",
    "RaftKafkaError",
    "RebalanceInProgressError",
    "RecordMetadata",
    "RecordsLostError",
    "RejectRecord",
    "ReplicasOf",
    "ResourceType",
    "RetryLater",
    "ScramDeletion",
    "ScramMechanism",
    "ScramUpsertion",
    "ShareConsumer",
    "ShareRecord",
    "ShiftBy",
    "SkippedLetter",
    "SourceAccess",
    "SourceTls",
    "SourceTokens",
    "StoreAccess",
    "ToCurrent",
    "ToEarliest",
    "ToLatest",
    "ToOffset",
    "ToOffsets",
    "ToTimestamp",
    "TopicMetadata",
    "TopicPartition",
    "TransactionAbortedError",
    "TransactionStateError",
    "WrongThreadError",
]


def __getattr__(name: str) -> object:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value: object = getattr(import_module(home), name)
    globals()[name] = value
    return value
