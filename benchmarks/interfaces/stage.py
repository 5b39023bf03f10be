"""What the rows share: the sizes of their inputs, and servers that start when a row first needs them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from benchmarks.nodes import NodeProcess, bootstrap, cluster
from benchmarks.restart import CACHES_BYTECODE
from raftkafka.client import Admin, Consumer


class Size(NamedTuple):
    """`things` is the number of topics, groups, schemas or requests. `stored_bytes` is the size of a backlog."""

    name: str
    records: int
    value_bytes: int
    partitions: int
    things: int
    stored_bytes: int

    def times(self, scale: float) -> Size:
        amounts = {name: max(1, round(getattr(self, name) * scale)) for name in ("records", "things", "stored_bytes")}
        return self._replace(**amounts)  # type: ignore[arg-type]  # these fields are integers


class Cost(NamedTuple):
    """Processor time. `start_s` is that of the interpreter and the imports, and is no part of `work_s`."""

    work_s: float
    start_s: float = 0


class Stage(ExitStack):
    """The servers and files of one row with one size."""

    def __init__(self, size: Size) -> None:
        super().__init__()
        self.size = size
        self.directory = Path(self.enter_context(TemporaryDirectory(prefix="raftkafka-bench-")))
        self._made: dict[Hashable, Any] = {}
        self._numbers = count()

    def once[Thing](self, make: Callable[..., Thing], *arguments: Hashable) -> Thing:
        """The result of the first call of `make(stage, *arguments)`."""
        if (make, arguments) not in self._made:
            self._made[make, arguments] = make(self, *arguments)
        made: Thing = self._made[make, arguments]
        return made

    def new_name(self) -> str:
        return f"name-{next(self._numbers)}"

    def new_topic(self, node: NodeProcess, configs: Mapping[str, str] | None = None) -> str:
        async def create(name: str) -> str:
            async with Admin(bootstrap([node])) as admin:
                await admin.create_topic(name, num_partitions=self.size.partitions, configs=configs or {})
            async with Consumer(bootstrap([node])) as consumer:
                await consumer.end_offsets(await consumer.partitions_for(name))  # every log is open
            return name

        return asyncio.run(create(self.new_name()))


class Row(NamedTuple):
    """`ours` also takes the virtual environment of the measured installation. `missing` says what the peer needs."""

    name: str
    ours: Callable[[Stage, Path], Cost]
    peer: str = "no peer"
    theirs: Callable[[Stage], Cost] | None = None
    missing: str | None = None


@contextmanager
def node_of(venv: Path, settings: Mapping[str, Any]) -> Iterator[NodeProcess]:
    with cluster(1, program=[*CACHES_BYTECODE, str(venv / "bin/rk")], **settings) as [node]:
        asyncio.run(node.ready())
        yield node
