"""Raw members of a share group, in the native protocol."""

from __future__ import annotations

from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.api.share_fetch import AcknowledgementBatch, ShareAcknowledge, ShareFetch, SharePartitionRow
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ErrorCode
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_pairs
from tests.support.waiting import PATIENCE_S, eventually

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)


class Worker:
    """It uses one connection, so its node must be the coordinator and the leader. `values` has what it has acquired."""

    def __init__(self, link: Connection, group: str, name: str) -> None:
        self.link, self.ids = link, {"group_id": group, "member_id": name}
        self.session_epoch = self.member_epoch = 0
        self.topic_id = b""
        self.values: dict[int, bytes | None] = {}

    async def ask(self, request):
        return await self.link.request(request, timeout_s=PATIENCE_S)

    async def beat(self, **fields):
        response = await self.ask(ShareGroupHeartbeat(**self.ids, **{"member_epoch": self.member_epoch} | fields))
        self.member_epoch = self.member_epoch if response.error_code else response.member_epoch
        return response

    async def join(self, *topics: str):
        async def joined():
            await self.ask(FindCoordinator(coordinator_keys=(self.ids["group_id"],)))
            response = await self.beat(member_epoch=0, subscribed_topic_names=topics)
            return None if response.error_code.retriable else response

        response = await eventually(joined, "the member joins")
        self.topic_id = response.assignment[0].topic_id if response.assignment else b""
        return response

    async def send(self, api, batches=(), partition: int = 0, failure=None, **fields):
        """A batch is the first offset, the last offset and the types. Each gets the `failure`."""
        rows = [
            AcknowledgementBatch(first_offset=a, last_offset=b, acknowledge_types=bytes(t), failure=failure)
            for a, b, *t in batches
        ]
        row = SharePartitionRow(topic_id=self.topic_id, partition=partition, acknowledgements=tuple(rows))
        fields = {"session_epoch": self.session_epoch, "partitions": (row,)} | fields
        self.session_epoch += fields["session_epoch"] == self.session_epoch
        return await self.ask(api(**self.ids, **fields))

    async def fetch(self, *batches, **fields) -> list[tuple[int, int, int]]:
        """The acquired ranges with their delivery counts. It does not wait unless it is told to."""
        response = await self.send(ShareFetch, batches, **{"max_wait_ms": 0} | fields)
        assert response.error_code is ErrorCode.NONE
        acquired = []
        for row in response.partitions:
            assert (row.error_code, row.acknowledge_error_code) == (ErrorCode.NONE, ErrorCode.NONE)
            records = bytes(row.records)
            found = {at: value for place, _ in iter_headers(records) for at, _, value in decode_pairs(records, place)}
            for each in row.acquired:
                acquired.append((each.first_offset, each.last_offset, each.delivery_count))
                self.values |= {at: found[at] for at in range(each.first_offset, each.last_offset + 1)}
        return acquired

    async def wait(self, **fields) -> list[tuple[int, int, int]]:
        return await self.fetch(max_wait_ms=int(PATIENCE_S * 500), **fields)

    async def ack(self, *batches, **fields) -> ErrorCode:
        response = await self.send(ShareAcknowledge, batches, **fields)
        return response.error_code or response.partitions[0].error_code
