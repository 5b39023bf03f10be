"""Runs the readers of `clients/README.md` side by side, and sums up what each has delivered."""

from __future__ import annotations

import contextlib
import subprocess
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final, TextIO

from tests.conformance.client_releases import JAVA_SAMPLE
from tests.conformance.client_stories.stage import PATIENCE_S, Record, Stage, Topic
from tests.support.kafka_clients import BUILT, KAFKAJS, Client, compiled, java, python
from tests.support.waiting import wait_until


def _libraries(program: Client, *names: str) -> list[Client]:
    return [replace(program, name=name, command=(*program.command, name)) for name in names]


_SCRIPT: Final = BUILT / "node" / "readers.js"
CLIENTS: Final = (
    replace(java(JAVA_SAMPLE[-1], "Readers"), name="java"),
    replace(KAFKAJS, command=("node", str(_SCRIPT)), needs=("node", _SCRIPT)),
    *_libraries(python("", "readers.py"), "confluent-kafka", "kafka-python", "aiokafka"),
    *_libraries(compiled("", "readers"), "franz-go", "kafka-go", "sarama"),
)
ENDLESS: Final = 20
"""A record that is delivered this often counts as delivered for ever. No story has as many rebalances."""


@dataclass(eq=False)
class Reader:
    """The only member of a group. The group has committed `committed`, and `start` says how the program begins."""

    client: Client
    role: str
    topic: Topic
    committed: int = 0
    start: str = "default"
    deliveries: Counter[tuple[int, Record]] = field(default_factory=Counter, init=False)
    """By partition and record, in the order of the first delivery."""
    errors: dict[str, str] = field(default_factory=dict, init=False)
    """The first text of each kind of error that the application got."""
    failure: str = field(default="", init=False)
    """Why the reader will never reach the end."""

    @property
    def group(self) -> str:
        return f"{self.role}.{self.client.name}"

    def take(self, event: str, rest: str) -> None:
        if event == "got":
            partition, offset, key, digest = rest.split()
            delivery = int(partition), Record(int(offset), key, digest)
            self.deliveries[delivery] += 1
            if self.deliveries[delivery] == ENDLESS:
                self.fail(f"delivers offset {offset} for ever")
        elif event == "error":
            kind, _, text = rest.partition(" ")
            self.errors.setdefault(kind, text)
        else:
            self.fail(f"{event}: {rest}")

    def fail(self, reason: str) -> None:
        self.failure = self.failure or reason

    def has_begun(self) -> bool:
        return bool(self.deliveries)

    def has_caught_up(self) -> bool:
        return all((at, log[-1]) in self.deliveries for at, log in enumerate(self.topic.logs))

    def records(self, *, name_start: Callable[[int], object] = str, may_repeat: bool = False) -> str:
        """Where the reader began, if it has delivered exactly the log from there on. Otherwise, what went wrong."""
        if self.failure:
            return self.failure
        starts = set()
        for partition, log in enumerate(self.topic.logs):
            found = [record for at, record in self.deliveries if at == partition]
            if not found or found != log[-len(found) :]:
                return f"partition {partition} is not its log: offsets {[each.offset for each in found]}"
            starts.add(str(name_start(found[0].offset)))
        # After an error, which is judged by itself, a client may resume at its last commit.
        if not (may_repeat or self.errors) and (repeats := self.deliveries.total() - len(self.deliveries)):
            return f"{repeats} repeated deliveries"
        return f"all from {' and '.join(sorted(starts))}"


@dataclass(frozen=True)
class _Program:
    process: subprocess.Popen[bytes]
    output: TextIO
    log: Path
    readers: dict[str, Reader]

    def take_output(self) -> None:
        code = self.process.poll()
        # A program prints each line with one write. KafkaJS also prints its log here.
        while line := self._whole_line():
            group, _, rest = line.partition(" ")
            if group in self.readers:
                self.readers[group].take(*rest.split(" ", 1))
        if code is not None:
            for each in self.readers.values():
                each.fail(f"the program exits with {code}: {self.log.read_text(errors='replace')[-1_000:]}")

    def _whole_line(self) -> str:
        start = self.output.tell()
        line = self.output.readline()
        if line.endswith("\n"):
            return line.rstrip()
        self.output.seek(start)
        return ""


class Audience:
    """The running readers of a story."""

    def __init__(self, programs: Sequence[_Program]) -> None:
        self._programs = programs

    def wait_for(self, condition: Callable[[Reader], bool]) -> None:
        """Wait until it holds for every reader that has not failed. The others fail, so that the story can go on."""

        def late() -> list[Reader]:
            for program in self._programs:
                program.take_output()
            readers = [each for program in self._programs for each in program.readers.values()]
            return [each for each in readers if not (each.failure or condition(each))]

        try:
            wait_until(lambda: not late(), timeout_s=PATIENCE_S)
        except AssertionError:
            for each in late():
                each.fail(f"stalls after {len(each.deliveries)} records")

    def catch_up(self) -> None:
        self.wait_for(Reader.has_caught_up)


@contextlib.contextmanager
def reading(stage: Stage, readers: Sequence[Reader]) -> Iterator[Audience]:
    """Commit each group's offset, and then run one process for each client."""
    for each in readers:
        stage.commit(each.group, each.topic, each.committed)
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        programs = []
        for client in CLIENTS:
            own = {each.group: each for each in readers if each.client is client}
            arguments = [f"{group}:{each.topic.name}:{each.start}" for group, each in own.items()]
            output, log = directory / f"{client.name}.out", directory / f"{client.name}.log"
            with output.open("wb") as stdout, log.open("wb") as stderr:
                command = [*client.command, stage.bootstrap, *arguments]
                process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=stdout, stderr=stderr)
            stack.enter_context(process)
            stack.callback(process.kill)
            programs.append(_Program(process, stack.enter_context(output.open(errors="replace")), log, own))
        yield Audience(programs)
