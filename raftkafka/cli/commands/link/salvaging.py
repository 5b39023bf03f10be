"""One run of `rk link salvage`. A partition that cannot be read does not keep the others from being saved.

It prints the records that were never copied, also of whole topics and partitions, and those of transactions that the
failover aborted but the former source committed. Topics that the link had excluded count too, unless `--topic` names
others.
"""

from __future__ import annotations

import asyncio
import json
import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from raftkafka.cli.commands.consume.formats import document
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.batches import Batches
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.left_behind import NOTHING_COPIED, Cut, find_cut, left_behind, reported_cut
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import NO_NODE
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.operations.terminal.json_text import json_text
from raftkafka.operations.terminal.output import counted, say, sentence
from raftkafka.operations.text_formats import json_file

ELECTIONS_S: Final = 5.0
"""How long the command waits for the leaders of a site that has just started."""
_POLL_S: Final = 0.2
_HEADLINE: Final = re.compile(r"link \S+: promoted \d+ topics? with (\d+) partitions? by force,.*")
_ROW: Final = re.compile(r"(\S+) +(\d+) +(\d+) +(?:\d+|unknown) +(\d+) *")

Ends = Mapping[TopicPartition, tuple[int, int]]
"""The end offset and the number of aborted transactions."""


def read_report(path: Path) -> Ends:
    """Read one or more reports of `rk link promote`, as tables or as JSON. Raises OSError or RaftKafkaError."""
    return json_file.read(str(path), lambda report: _ends_in(report, path))


def _ends_in(report: str, path: Path) -> Ends:
    rows: list[tuple[str, int, int, int]] = []
    counts: list[int] = []
    try:
        for text in report.splitlines():
            if text.startswith("{"):
                some = json.loads(text)["partitions"]
                counts.append(len(some))
                rows += [(p["topic"], p["partition"], int(p["end_offset"]), p["aborted_transactions"]) for p in some]
            elif found := _HEADLINE.fullmatch(text):
                counts.append(int(found[1]))
            elif found := _ROW.fullmatch(text):
                rows.append((found[1], int(found[2]), int(found[3]), int(found[4])))
        ends: dict[TopicPartition, tuple[int, int]] = {}
        for topic, partition, end, aborted in rows:
            place = TopicPartition(topic, int(partition))
            ends[place] = max(ends.get(place, (0, 0)), (end, int(aborted)))
    except (ValueError, KeyError, TypeError, OverflowError, RecursionError) as error:
        raise RaftKafkaError(f"{path} is not the whole output of `rk link promote`: {error!r}") from None
    if not counts or sum(counts) != len(rows):
        raise RaftKafkaError(f"{path} is not the whole output of `rk link promote` with --force or --json")
    return ends


class Salvage:
    def __init__(self, returned: Admin, promoted: Admin, ends: Ends) -> None:
        self._returned = returned
        self._promoted = promoted
        self._ends = ends
        self._log = Batches(returned)
        self._count = 0
        self._failures: set[TopicPartition] = set()

    async def run(self, names: Sequence[str]) -> bool:
        """Print the records of these topics, or of all. False if some may be missing. Raises ApiError."""
        # Schedules are listed as internal, and their records need salvaging too.
        wanted = names or sorted(set(await self._returned.list_topics(include_internal=True)) - INTERNAL_TOPICS)
        topics = await self._topics(list(dict.fromkeys(wanted)))
        if not names:
            for name in sorted({each.topic for each in self._ends} - {each.name for each in topics}):
                say(f"topic {name!r} of the report is deleted here, or your user may not describe it")
        others = await self._promoted.known_topics([each.name for each in topics])
        led = {TopicPartition(t.name, p.partition) for t in others for p in t.partitions if p.leader_id != NO_NODE}
        for topic in topics:
            for each in topic.partitions:
                place = TopicPartition(topic.name, each.partition)
                try:
                    if each.leader_id == NO_NODE:
                        self._fail(place, "it has no leader")
                        continue
                    await self._save(place, await self._cut(place, is_led=place in led))
                    if len(each.isr_nodes) < len(each.replica_nodes):
                        await self._check_isr(place, len(each.isr_nodes))
                except RaftKafkaError as error:
                    self._fail(place, sentence(error))
        say(f"saved {counted(self._count, 'record')}")
        if self._failures:
            say(f"records of {counted(len(self._failures), 'partition')} may be missing: do not delete their topics")
        return not self._failures

    async def _topics(self, names: Sequence[str]) -> list[TopicMetadata]:
        now = asyncio.get_running_loop().time
        deadline = now() + ELECTIONS_S
        while True:
            topics = await self._returned.describe_topics(names)
            if now() >= deadline or all(each.leader_id != NO_NODE for t in topics for each in t.partitions):
                return topics
            await asyncio.sleep(_POLL_S)

    async def _cut(self, place: TopicPartition, *, is_led: bool) -> Cut:
        if place not in self._ends:
            return NOTHING_COPIED
        end, aborted = self._ends[place]
        reported = reported_cut(end, aborted)
        if not is_led:
            say(f"{place} has no leader at the promoted site, or is deleted there, so all its records are saved")
            return NOTHING_COPIED
        cut = await find_cut(place, reported, end, promoted=Batches(self._promoted), returned=self._log)
        if cut is None:
            say(f"{place} has other records than the promoted site had copied, so all its records are saved")
            return NOTHING_COPIED
        if cut.offset < (start := (await self._log.bounds(place)).start):
            self._fail(place, f"the offsets {cut.offset} to {start - 1} were not copied, and are deleted here")
        return cut

    async def _save(self, place: TopicPartition, cut: Cut) -> None:
        undecided = 0
        async for records, is_undecided in left_behind(self._log, place, await self._log.bounds(place), cut):
            more = {"undecided": True} if is_undecided else {}
            sys.stdout.buffer.write("".join([json_text(document(place, r) | more) + "\n" for r in records]).encode())
            self._count += len(records)
            undecided += len(records) * is_undecided
        sys.stdout.buffer.flush()
        if undecided:
            say(f'{place}: {counted(undecided, "record")} of open transactions, saved with "undecided": true')

    async def _check_isr(self, place: TopicPartition, in_sync: int) -> None:
        """Below the minimum, the high watermark stays behind the records that were written with acks=1."""
        resource = ConfigResource(ResourceType.TOPIC, place.topic)
        configs = (await self._returned.describe_configs([resource]))[resource]
        if any(each.name == "min.insync.replicas" and in_sync < int(each.value or 1) for each in configs):
            self._fail(place, "it has fewer in-sync replicas than min.insync.replicas, which may hide its last records")

    def _fail(self, place: TopicPartition, why: str) -> None:
        self._failures.add(place)
        say(f"{place} is not saved in full: {why}")
