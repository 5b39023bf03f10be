"""The rule for the id of a group. Pure."""

from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode


def check_group_id(group_id: str, *, may_be_empty: bool = False) -> None:
    """
    Raises:
        ApiError: INVALID_GROUP_ID. Only offsets may belong to a group without a name, as in Kafka.
    """
    if (not group_id and not may_be_empty) or len(group_id.encode()) > STRING_MAX_BYTES:
        raise ApiError(ErrorCode.INVALID_GROUP_ID, "the group id is empty or too long")
