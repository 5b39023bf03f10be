"""Which schemas of the source's registry cannot be parsed here. The link copies them all the same."""

from __future__ import annotations

from asyncio.tasks import sleep
from contextlib import closing
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.slices import pause, sliced
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.registry import SchemaCheck
from raftkafka.ports.source import Wanted
from raftkafka.record.fetched import fetched_batches
from raftkafka.record.iterate import decode_pairs
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.survey.findings import SCHEMAS_MAX, Findings

FETCH_BYTES: Final = 1 << 20
WAIT_MS: Final = 100
EMPTY_PAUSE_S: Final = 0.05
_PLACE: Final = (SCHEMAS_TOPIC, 0)


class Schemas:
    """One step of a survey. What it has found is reported even if its time runs out."""

    def __init__(self, check: SchemaCheck) -> None:
        self._check = check
        self._is_read = False

    async def examine(self, controller: LinkController) -> None:
        """Raises ApiError."""
        try:
            await self._read(controller)
        except CorruptionError as error:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, str(error)) from error
        self._is_read = True
        await self._check.parse()

    def report(self, found: Findings, failure: ApiError | None) -> None:
        if failure is None or self._is_read:
            for text in self._check.findings(SCHEMAS_MAX):
                found.note("schemas", text)
        elif failure.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            found.note("schemas", f"the schemas are not examined: the link's user may not read {SCHEMAS_TOPIC}")
        else:
            found.note("schemas", f"the schemas are not examined: {failure.message}")

    async def _read(self, controller: LinkController) -> None:
        """Pass on all records up to the end that the first response reports."""
        cluster = await controller.remote.metadata([SCHEMAS_TOPIC])
        source = controller.remote.source
        offset = (await source.offsets(cluster, [_PLACE], EARLIEST))[_PLACE]
        if isinstance(offset, ApiError):
            raise offset
        leader = cluster.leader_of(_PLACE)
        assert leader is not None  # it has told the offset
        topic_id = cluster.topics[SCHEMAS_TOPIC].topic_id
        end = None
        with closing(source.stream(leader.node_id)) as stream:
            while end is None or offset < end:
                stream.want(_PLACE, Wanted(topic_id, leader.epoch, offset, FETCH_BYTES))
                received = (await stream.fetch(max_wait_ms=WAIT_MS, max_bytes=FETCH_BYTES)).get(_PLACE)
                before = offset
                if received is not None:
                    if received.error_code:
                        raise ApiError(received.error_code, f"cannot read {SCHEMAS_TOPIC} ({received.error_code.name})")
                    end = received.high_watermark if end is None else end
                    offset = await in_slices(self._add, bytes(received.records), offset)
                if offset == before:
                    await sleep(EMPTY_PAUSE_S)

    def _add(self, records: bytes, first: int) -> int:
        """Pass on the records from the offset `first`, and return the offset after them. May pause."""
        for header, content in sliced(fetched_batches(records)):
            rows = [] if header.is_control else decode_pairs(content, between=pause)
            for offset, key, value in sliced(rows):
                if offset >= first:
                    self._check.add(offset, key, value)
            first = max(first, header.next_offset)
        return first
