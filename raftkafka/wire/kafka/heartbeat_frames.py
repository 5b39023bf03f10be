"""A shortcut for the ConsumerGroupHeartbeat of an idle member, which a large group sends thousands of times a second.

Layer 2, sans-IO. Each function returns None for any other message, malformed ones included. The layouts in
`consumer_groups` then decide, and they give the same result for the messages that are handled here.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeat, ConsumerGroupHeartbeatResponse
from raftkafka.model.ids import GroupId, MemberId

_SHORT: Final = 0x80
"""Lengths below this take one byte."""
_BODY_MAX_BYTES: Final = 4 * _SHORT
_UNCHANGED: Final = (b"\0\xff\xff\xff\xff\0\0\0\0", b"\0\xff\xff\xff\xff\0\0\0\0\0")
"""By version, the fields from the rack on if all are null or -1, and no tagged fields."""
_EPOCH: Final = Struct(">i").unpack_from
_HEAD: Final = Struct(">iixihxB").pack  # size, correlation id, throttle time, error code, length of the member id
_TAIL: Final = Struct(">iibx").pack  # member epoch, interval, null assignment
_FIXED_BYTES: Final = 23


def read(frame: memoryview, at: int, version: int) -> ConsumerGroupHeartbeat | None:
    """Decode a heartbeat that has only its ids and its epoch. The header's tagged fields begin at `at`."""
    if len(frame) - at > _BODY_MAX_BYTES:
        return None
    body = bytes(frame[at:])
    try:
        member_at = 1 + body[1]
        epoch_at = member_at + body[member_at]
        instance_at = epoch_at + 4
        instance_size = body[instance_at]
        rack_at = instance_at + (instance_size or 1)
        is_short = 0 < body[1] < _SHORT and 0 < body[member_at] < _SHORT and instance_size < _SHORT
        if body[0] or not is_short or body[rack_at:] != _UNCHANGED[version]:
            return None
        return ConsumerGroupHeartbeat(
            group_id=GroupId(body[2:member_at].decode()),
            member_id=MemberId(body[member_at + 1 : epoch_at].decode()),
            member_epoch=_EPOCH(body, epoch_at)[0],
            instance_id=body[instance_at + 1 : rack_at].decode() if instance_size else None,
        )
    except (IndexError, UnicodeDecodeError):
        return None


def write(correlation_id: int, response: ConsumerGroupHeartbeatResponse) -> bytes | None:
    """The whole frame of a response that has neither a message nor an assignment."""
    if response.assignment is not None or response.error_message is not None or response.member_id is None:
        return None
    member = response.member_id.encode()
    size = len(member)
    if size + 1 >= _SHORT:
        return None
    head = _HEAD(_FIXED_BYTES + size, correlation_id, response.throttle_time_ms, response.error_code, size + 1)
    return head + member + _TAIL(response.member_epoch, response.heartbeat_interval_ms, -1)
