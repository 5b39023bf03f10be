"""Reads every replica and asks the coordinators as a client does, and hands the answers to the checks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import Any, Final

from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchGroup
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartition
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.api.offsets import EARLIEST, ListOffsets, ListOffsetsPartition
from raftkafka.model.api.transactions import ListTransactions
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_records
from tests.simulation.run import StuckError
from tests.simulation.weeks import checks
from tests.simulation.weeks.checks import Batch, Findings
from tests.simulation.weeks.clients import KEY_TYPE_TRANSACTION, checked
from tests.simulation.weeks.model import ACCOUNTS, RETENTION_MS
from tests.simulation.weeks.site import Site
from tests.simulation.world import SimNode

INTERNAL: Final = ("__consumer_offsets", "__transaction_state")
SETTLE_S: Final = 5.0
"""When no client has a transaction open, the last markers reach every replica within this time."""


class Audit:
    """No client may be at work, or have a transaction open, during a call."""

    def __init__(self, site: Site, groups: Collection[str]) -> None:
        self._site = site
        self._groups = groups

    def report(self, where: str, findings: Findings) -> None:
        for rule, text in findings:
            self._site.fail(rule, f"{where}: {text}")

    async def coordinators(self) -> None:
        site, model = self._site, self._site.model
        try:
            states = await site.insist("listing the transactions", self._transactions)
            offsets = await site.insist("fetching stable offsets", self._offsets)
        except StuckError as error:
            site.fail(checks.HANGING, str(error))
            raise
        now_ms = site.calendar.now_ms()
        hosts = [site.world.nodes[site.links.leader(0, each)].host for each in INTERNAL]
        self.report(hosts[0], checks.answers(offsets, model.offsets, now_ms, model.outdated_offsets))
        self.report(hosts[1], checks.answers(states, model.transactions, now_ms))
        site.did("coordinators checked")

    async def _transactions(self) -> dict[str, tuple[int, str]]:
        answer = checked(await self._site.at_coordinator("", KEY_TYPE_TRANSACTION, ListTransactions()))
        states = {each.transactional_id: (each.producer_id, each.transaction_state) for each in answer.transactions}
        if unfinished := {name: it for name, it in states.items() if it[1].startswith(("Ongoing", "Prepare"))}:
            raise ApiError(ErrorCode.CONCURRENT_TRANSACTIONS, str(unfinished))
        return states

    async def _offsets(self) -> dict[tuple[str, str], int]:
        request = OffsetFetch(groups=tuple(OffsetFetchGroup(group_id=it) for it in self._groups), require_stable=True)
        answer = await self._site.at_coordinator("", KEY_TYPE_GROUP, request)
        return {
            (group.group_id, topic.name): row.committed_offset
            for group in answer.groups
            for topic in checked(group).topics
            for row in topic.partitions
            if checked(row).committed_offset >= 0
        }

    async def replicas(self, *, clean_before_ms: int = 0) -> None:
        """With `clean_before_ms`, compaction and retention have had enough time for all older batches."""
        site, model = self._site, self._site.model
        for topic in sorted(site.world.newest_image.topic_ids):
            leader_start, first = await self._start(topic), None
            for node in site.present:
                start = await self._start_on(node, topic, leader_start) if topic in RETENTION_MS else leader_start
                where, now_ms, end = f"{topic} on {node.host}", site.calendar.now_ms(), site.end(topic)
                committed, stored = await self.read(node, topic, start), _on_disk(node, topic)
                self.report(f"{where}, as served", checks.whole_markers(committed))
                self.report(f"{where}, as stored", checks.whole_markers(stored))
                if topic in RETENTION_MS:
                    self.report(where, checks.retained_log(committed, start, model, topic, now_ms))
                    if clean_before_ms:
                        self.report(where, checks.trimmed_log(committed or stored, now_ms - RETENTION_MS[topic]))
                    if committed and (not stored or committed[0].header.base_offset < stored[0].header.base_offset):
                        site.actions["reads from the store"] += 1
                    continue
                self.report(where, checks.cleaned_log(stored, committed, clean_before_ms))
                if topic == ACCOUNTS:
                    self.report(where, checks.compacted_log(committed, model))
                elif first is None:
                    first = node, end, checks.last_values(committed)
                elif first[1] == site.end(topic):  # A coordinator may have written by itself meanwhile.
                    found = checks.same_values(checks.last_values(committed), first[2])
                    self.report(f"{where}, unlike {first[0].host}", found)
                    site.actions["internal replicas compared"] += 1
        site.did("replicas checked")

    async def _start(self, topic: str) -> int:
        site = self._site
        row = ListOffsetsPartition(topic_id=site.topic(topic).topic_id, partition=0, timestamp=EARLIEST)

        async def ask() -> int:
            return checked(
                (await site.links.ask(site.leader(topic), ListOffsets(partitions=(row,)))).partitions[0]
            ).offset

        return await site.insist(f"looking up the start of {topic}", ask)

    async def _start_on(self, node: SimNode, topic: str, leader_start: int) -> int:
        """A follower may apply the retention before its leader does. The model still tells if that was too early."""
        site = self._site
        place = FetchPartition(topic_id=site.topic(topic).topic_id, partition=0, fetch_offset=leader_start)
        request = Fetch(partitions=(place,), rack_id=node.settings.rack, max_wait_ms=0)

        async def ask() -> int:
            row = (await site.links.ask(node.node_id, request)).partitions[0]
            if row.error_code is ErrorCode.OFFSET_OUT_OF_RANGE and row.log_start_offset > leader_start:
                return row.log_start_offset
            checked(row)
            return leader_start

        return await site.insist(f"looking up the start of {topic} on {node.host}", ask)

    async def read(self, node: SimNode, topic: str, offset: int) -> list[Batch]:
        """Read what is committed in a replica. With Kafka's protocol, the reader itself drops aborted records."""
        site, batches = self._site, list[Batch]()
        links = site.random.choice([site.links, site.kafka_links])
        deadline = site.world.loop.now + SETTLE_S

        async def fetch() -> Any:
            place = FetchPartition(topic_id=site.topic(topic).topic_id, partition=0, fetch_offset=offset)
            request = Fetch(
                partitions=(place,), isolation_level=READ_COMMITTED, rack_id=node.settings.rack, max_wait_ms=100
            )
            return checked((await links.ask(node.node_id, request)).partitions[0])

        while offset < site.end(topic):
            row = await site.insist(f"reading {topic} at {offset} on {node.host}", fetch)
            batches += _batches_in(row.records)
            offset = batches[-1].header.next_offset if batches else offset
            if site.world.loop.now >= deadline:
                ends = f"its last stable offset is {row.last_stable_offset} and its high watermark {row.high_watermark}"
                site.fail(checks.HANGING, f"{topic} on {node.host}: a reader stops at {offset}; {ends}")
                break
        site.actions["batches read"] += len(batches)
        return batches

    def sizes(self) -> Counter[str]:
        """The bytes in the folder of each replica on the present nodes."""
        sizes = Counter[str]()
        for node in self._site.present:
            for path, inode in node.disk.files():
                if path.startswith("/data/") and path.count("/") > 2:
                    sizes[f"{path.split('/')[2]} on {node.host}"] += len(inode.content)
        return sizes


def _batches_in(content: bytes) -> list[Batch]:
    return [
        Batch(header, decode_records(content, position) if header.records_count else ())
        for position, header in iter_headers(content)
    ]


def _on_disk(node: SimNode, topic: str) -> list[Batch]:
    """A fetch omits some empty batches, so only the segments show what a cleaning has left."""
    batches = list[Batch]()
    for path, inode in node.disk.files():
        if path.startswith(f"/data/{topic}-0/") and path.endswith(".log"):
            end = batches[-1].header.next_offset if batches else 0  # Segments overlap during a swap.
            batches += [each for each in _batches_in(bytes(inode.content)) if each.header.base_offset >= end]
    return batches
