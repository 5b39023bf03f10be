"""Runs members of consumer groups with third-party clients, and judges what they report.

tests/conformance/clients/README.md describes the programs.

All programs append to one file, so its lines are in the order of the events, without any clock. A member reports a
partition after it has got it and before it releases it. An overlap in the file is therefore an overlap in fact.
"""

from __future__ import annotations

import contextlib
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Final, Protocol

from tests.support.kafka_clients import Client, compiled, java, python

LIBRDKAFKA: Final = python("confluent-kafka", "members.py")
JAVA: Final = java("4.4.0", "Members")
CLIENTS: Final = (LIBRDKAFKA, JAVA, compiled("franz-go", "members"))


class Judge(Protocol):
    """`story` has the lines that help to understand a failure."""

    story: list[str]

    def apply(self, line: str) -> None: ...


class Ledger:
    """What the members have reported so far. A partition is written `TOPIC:NUMBER`."""

    def __init__(self) -> None:
        self.owned: dict[str, set[str]] = {}
        """The partitions of each running member."""
        self.read: dict[str, int] = defaultdict(int)
        """The offset after the highest one that a member of the group has read."""
        self.committed: dict[str, int] = defaultdict(int)
        self.revoked: dict[str, int] = defaultdict(int)
        """How many partitions each member has given up."""
        self.waited_ms: dict[str, int] = {}
        """The time from each member's start to its first partition."""
        self.story: list[str] = []
        """All lines but those about records."""
        self._started_ms: dict[str, int] = {}

    def apply(self, line: str) -> None:
        """Raises AssertionError if the line shows a fault."""
        time_ms, member, event, *rest = line.split()
        if event not in ("read", "committed"):
            self.story.append(line)
        match event:
            case "started":
                self.owned[member], self._started_ms[member] = set(), int(time_ms)
            case "assigned" if rest:
                for other, partitions in self.owned.items():
                    assert other == member or partitions.isdisjoint(rest), f"{other} is an owner too: {line}"
                self.owned[member].update(rest)
                self.waited_ms.setdefault(member, int(time_ms) - self._started_ms[member])
            case "revoked":
                self.owned[member].difference_update(rest)
                self.revoked[member] += len(rest)
            case "lost":
                assert not rest, f"a healthy member was fenced: {line}"
            case "read":
                self._read(member, rest[0], int(rest[1]), line)
            case "committed":
                self.committed[rest[0]] = max(self.committed[rest[0]], int(rest[1]))
            case "left" | "killed":
                del self.owned[member]
            case _:
                assert event in ("assigned", "warning"), line

    def _read(self, member: str, partition: str, offset: int, line: str) -> None:
        assert partition in self.owned[member], f"not the owner: {line}"
        assert offset >= self.committed[partition], f"{self.committed[partition]} was committed: {line}"
        assert offset <= self.read[partition], f"{self.read[partition]} was skipped: {line}"
        self.read[partition] = max(self.read[partition], offset + 1)


class Program:
    """One process of a client, with any number of members."""

    def __init__(self, client: Client, bootstrap: str, events: Path) -> None:
        self._events = events
        self._members: set[str] = set()
        with events.open("ab") as out, events.with_suffix(".errors").open("ab") as errors:
            command = [*client.command, bootstrap]
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=errors, bufsize=0)

    def join(self, member: str, group: str, topics: str, *, protocol: str = "consumer", **options: object) -> None:
        self._members.add(member)
        self.command("join", member, group, topics, f"protocol={protocol}", *(f"{k}={v}" for k, v in options.items()))

    def leave(self, member: str) -> None:
        self._members.remove(member)
        self.command("leave", member)

    def kill(self) -> None:
        self._process.kill()
        self._process.communicate()
        with self._events.open("a", encoding="utf-8") as out:
            out.writelines(f"0 {member} killed\n" for member in self._members)
        self._members.clear()

    @property
    def is_running(self) -> bool:
        return self._process.returncode is None

    def command(self, *words: str) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(" ".join(words).encode() + b"\n")


class Members[J: Judge]:
    """The programs that share a ledger. Their groups must read different topics."""

    def __init__(self, bootstrap: str, events: Path, ledger: J) -> None:
        self._bootstrap = bootstrap
        self._events = events
        self._position = 0
        self._ledger = ledger
        self._programs: list[Program] = []
        events.touch(exist_ok=False)

    def program(self, client: Client) -> Program:
        self._programs.append(Program(client, self._bootstrap, self._events))
        return self._programs[-1]

    def ledger(self) -> J:
        """The ledger, after it has judged all new lines."""
        with self._events.open("rb") as events:
            events.seek(self._position)
            for line in events:
                if not line.endswith(b"\n"):
                    break  # It is being written, and its rest would pass for the next line.
                self._position += len(line)
                self._ledger.apply(line.decode().strip())
        return self._ledger

    @contextlib.contextmanager
    def running(self) -> Iterator[Members[J]]:
        """Kills the programs on exit. A failure gets the members' last reports as a note."""
        try:
            yield self
            self.ledger()
        except Exception as error:
            errors = self._events.with_suffix(".errors").read_text(encoding="utf-8", errors="replace")
            error.add_note("\n".join([*self._ledger.story[-40:], errors[-2_000:]]))
            raise
        finally:
            for program in self._programs:
                if program.is_running:
                    program.kill()
