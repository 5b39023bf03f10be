"""Runs generated programs with any release, and holds their stored offsets against the consumer's rule."""

from __future__ import annotations

import json
import subprocess
import sys
from collections import defaultdict
from dataclasses import asdict, dataclass
from pathlib import Path

from raftkafka.client import BlockingProducer
from raftkafka.coordinators.rules.groups.records import OffsetRecord, decode
from raftkafka.testing import BlockingCluster
from tests.integration.client.endings import generated
from tests.integration.client.endings.drawing import Program

PARTITIONS = 2
BACKLOG = 24
"""Each partition has so many orders that no read waits."""


@dataclass
class Outcome:
    """`bills` are the numbers of the stored sends, and `histories` the offsets that the group has stored."""

    program: Program
    events: list[list]
    bills: set[int]
    histories: list[list[int]]

    def done(self, events: list[list]) -> set[tuple[int, int]]:
        """The records that are done after these events, each as a partition and an offset."""
        received = {each[1]: each[2] for each in events if each[0] == "receives"}
        return {
            tuple(place)
            for at, (kind, *facts) in enumerate(events)
            if kind in ("returns", "commits") and self._counts(events, at)
            for place in received[facts[0]]
        }

    def _counts(self, events: list[list], at: int) -> bool:
        """Whether the delivery is done by this event, with all outputs that it has sent before."""
        _, delivery, transaction = [*events[at], None][:3]
        ended = {None, *[each[1] for each in events if each[0] == "ends the transaction"]}
        seen = {each[1] for each in events if each[0] == "sees the failure"}
        sends = [each[2:] for each in events[:at] if each[:2] == ["sends", delivery]]
        missing = [
            (number, within)
            for number, within in sends
            if not (number in self.bills and within in ended) and not (number in seen and within is None)
        ]
        # A later transaction that sends again, and asks for the offsets, makes up for an aborted one.
        stored = {each[3] for each in events if each[0] == "sends" and each[2] in self.bills} & ended
        asking = [each[2] for each in events[: at + 1] if each[0].startswith("commits") and each[1] == delivery]
        repeated = max([each for each in asking if each is not None and each in stored], default=-1)
        return transaction in ended and all(within is not None and within < repeated for _, within in missing)

    def passed(self) -> set[tuple[int, int]]:
        """The records that a stored offset has passed while they were not done."""
        last = ["looks", [[partition, max(each, default=0)] for partition, each in enumerate(self.histories)]]
        events = [*self.events, last]
        return {
            place
            for at, event in enumerate(events)
            if event[0] == "looks"
            for place in {(partition, each) for partition, end in event[1] for each in range(end)}
            - self.done(events[:at])
        }

    def repeated(self) -> set[tuple[int, int]]:
        """The records that were received behind a stored offset."""
        stored, found = {}, set()
        for kind, *facts in self.events:
            if kind == "looks":
                stored = dict(facts[0])
            elif kind == "receives":
                found |= {(partition, offset) for partition, offset in facts[1] if offset < stored.get(partition, 0)}
        return found

    def left_out(self) -> set[tuple[int, int]]:
        """The records that automatic commits have not stored, although their receiver has returned and no output has failed.

        A `commit()` does not count here, because it is postponed if a transaction is open.
        """
        sent = {each[2] for each in self.events if each[0] == "sends"}
        if self.program.auto_commit_ms is None or self.program.transactions == "spanning" or sent != self.bills:
            return set()
        done = self.done([each for each in self.events if each[0] != "commits"])
        return {place for place in done if place[1] >= max(self.histories[place[0]], default=0)}

    def __str__(self) -> str:
        return f"{self.program}\n  events {self.events}\n  bills {self.bills}\n  stored offsets {self.histories}"


def outcomes_of(programs: list[Program], python: Path | str = sys.executable) -> list[Outcome]:
    """Run the programs with the client that `python` imports, against a new cluster of today's code."""
    with BlockingCluster(topics={"orders": PARTITIONS, "bills": 1}) as cluster:
        cluster.create_topic("refusing", configs={"max.message.bytes": "1"})
        with BlockingProducer(cluster.bootstrap, linger_ms=60_000) as shop:
            for number in range(BACKLOG * PARTITIONS):
                shop.send("orders", b"order", partition=number % PARTITIONS)
        command = [python, "-I", generated.__file__, cluster.bootstrap]
        given = json.dumps([asdict(each) for each in programs])
        ended = subprocess.run(command, input=given, capture_output=True, text=True, check=False)
        assert ended.returncode == 0, ended.stderr
        bills = defaultdict(set)
        for record in cluster.records("bills"):
            bills[record.key.decode()].add(int(record.value))
        histories = stored_offsets(cluster)
    return [
        Outcome(each, events, bills[each.name], [histories[each.name, at] for at in range(PARTITIONS)])
        for each, events in zip(programs, json.loads(ended.stdout), strict=True)
    ]


def stored_offsets(cluster: BlockingCluster) -> dict[tuple[str, int], list[int]]:
    """The offsets that each group has stored for each partition, in their order. Aborted ones are left out."""
    histories = defaultdict(list)
    for each in cluster.records("__consumer_offsets"):
        if isinstance(record := decode(each.key, each.value), OffsetRecord) and record.value is not None:
            histories[record.group_id, record.partition].append(record.value.offset)
    return histories
