"""CallShareMembers (key 10020), in the native protocol only."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import Int32, Size
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId, MemberId, NodeId


@frozen
class ShareCall:
    """About `record_count` records of one group wait for these members. Each id comes with the epoch of the member's
    session at the sender, which shows whether it has followed an earlier call.
    """

    group_id: GroupId
    members: tuple[tuple[MemberId, Int32], ...]
    record_count: Size


@frozen
class CallShareMembers(Request["CallShareMembersResponse"]):
    """A leader names the members of share groups that it has records for, and that fetch from one broker at a time. The
    receiver ends their empty fetches early. The request replaces the sender's earlier ones. Only nodes may send it.
    """

    api_key: ClassVar[int] = 10_020
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: NodeId
    calls: tuple[ShareCall, ...]


@frozen
class CallShareMembersResponse(Response):
    pass
