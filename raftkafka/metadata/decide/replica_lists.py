"""Validates user-supplied replica lists, with Kafka's error messages.

Pure. Kafka's counterpart is `ReplicationControlManager.validateManualPartitionAssignment`.
"""

from __future__ import annotations

from raftkafka.metadata.image import Image
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId


def check_replicas(image: Image, replicas: tuple[NodeId, ...], *, held: tuple[NodeId, ...] = ()) -> None:
    """Require at least one replica, all distinct and on registered brokers, which may be fenced. A leaving broker may
    only keep a replica that it has `held`.

    Raises:
        ApiError: INVALID_REPLICA_ASSIGNMENT, with the reason.
    """
    if not replicas:
        raise _invalid("The manual partition assignment includes an empty replica list.")
    seen: set[NodeId] = set()
    for replica in replicas:
        if replica in seen:
            raise _invalid(f"The manual partition assignment includes the broker {replica} more than once.")
        if replica not in image.brokers or image.brokers[replica].retired or image.brokers[replica].is_controller_only:
            raise _invalid(
                f"The manual partition assignment includes broker {replica}, but no such broker is registered."
            )
        if replica not in held and not image.takes_replicas(replica):
            raise _invalid(f"The manual partition assignment includes broker {replica}, which is being drained.")
        seen.add(replica)


def _invalid(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
