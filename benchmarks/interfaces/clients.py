"""The rows of the Python client and of `rk`. All programs of a row use the same node, which is this checkout's."""

from __future__ import annotations

import asyncio
import json
import resource
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random
from subprocess import DEVNULL, PIPE
from typing import Final

from benchmarks.interfaces.programs import HEADERS
from benchmarks.interfaces.stage import Cost, Row, Stage, node_of
from benchmarks.nodes import NodeProcess, bootstrap
from benchmarks.restart import CACHES_BYTECODE
from raftkafka.client import Admin, NewTopic, Producer, TopicPartition

THIS: Final = Path(sys.prefix)
ENGLISH: Final = "order paid shipped to the warehouse by courier with 3 items for 42.50 EUR"
OTHER_LANGUAGES: Final = "주문 결제 배송 창고 заказ оплачен Größe café 注文 発送 order 42.50"
_PROGRAMS: Final = Path(__file__).with_name("programs.py")
_KCAT_MISSING: Final = None if shutil.which("kcat") else "needs kcat"


def shared_node(stage: Stage) -> NodeProcess:
    return stage.enter_context(node_of(THIS, {"group.initial.rebalance.delay.ms": 0}))


def filled_topic(stage: Stage, node: NodeProcess, words: str) -> str:
    async def fill(topic: str) -> str:
        async with Producer(bootstrap([node])) as producer:
            for number, value in enumerate(_values(stage, words)):
                producer.send(topic, value, key=b"customer-%d" % number, headers=HEADERS)
                await producer.ready()
        return topic

    return asyncio.run(fill(stage.new_topic(node)))


def _values(stage: Stage, words: str) -> list[bytes]:
    """Small JSON documents, whose quotes an output in JSON has to escape."""
    random, choices = Random(1), words.split()
    count = max(1, (stage.size.value_bytes - 25) * len(choices) // len(words.encode()))
    notes = [" ".join(random.choices(choices, k=count)) for _ in range(997)]
    return [f'{{"id":{each},"note":"{notes[each % len(notes)]}"}}'.encode() for each in range(stage.size.records)]


def _servers(stage: Stage) -> str:
    return bootstrap([stage.once(shared_node)])


def _new_topic(stage: Stage) -> str:
    return stage.new_topic(stage.once(shared_node))


def _old_topic(stage: Stage, words: str) -> str:
    return stage.once(filled_topic, stage.once(shared_node), words)


def _run(command: Sequence[object]) -> str:
    """Returns stderr. The output is dropped."""
    words = list(map(str, command))
    ended = subprocess.run(words, stdin=DEVNULL, stdout=DEVNULL, stderr=PIPE, text=True, check=False)
    if ended.returncode:
        raise RuntimeError(f"{command} has failed: {ended.stderr}")
    return ended.stderr


def _program(venv: Path, *arguments: object) -> Cost:
    said = _run([*CACHES_BYTECODE, venv / "bin/python", "-P", _PROGRAMS, *arguments])
    return Cost(*map(float, said.splitlines()[-1].split()))


def _rk(stage: Stage, venv: Path, *arguments: object) -> Cost:
    return _program(venv, "rk", *arguments, "--bootstrap-server", _servers(stage))


def _kcat(stage: Stage, *arguments: object) -> Cost:
    """Its start is the time of `kcat -V`."""

    def used_s(*arguments: object) -> float:
        before_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        _run(["kcat", *arguments])
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before_s

    start_s = min(used_s("-V") for _ in range(3))
    return Cost(used_s("-b", _servers(stage), *arguments) - start_s, start_s)


def _client(name: str, program: str, outcomes: str = "ignored") -> Row:
    reads = program == "read"

    def run(stage: Stage, venv: Path, program: str = program) -> Cost:
        topic = _old_topic(stage, ENGLISH) if reads else _new_topic(stage)
        return _program(venv, program, _servers(stage), topic, stage.size.records, stage.size.value_bytes, outcomes)

    return Row(name, run, "confluent-kafka", lambda stage: run(stage, THIS, "peer_read" if reads else "peer_send"))


def _lines(stage: Stage, form: str) -> Path:
    lines = _values(stage, ENGLISH)
    if form == "keys":
        lines = [b"customer-%d|%b" % each for each in enumerate(lines)]
    elif form == "json":
        documents = ({"key": f"customer-{number}", "value": each.decode()} for number, each in enumerate(lines))
        lines = [json.dumps(each).encode() for each in documents]
    (path := stage.directory / form).write_bytes(b"\n".join([*lines, b""]))
    return path


def _produce(name: str, form: str, ours: Sequence[str], theirs: Sequence[str] | None) -> Row:
    def run(stage: Stage, venv: Path) -> Cost:
        return _rk(stage, venv, "produce", _new_topic(stage), "--file", stage.once(_lines, form), *ours)

    def run_kcat(stage: Stage) -> Cost:
        return _kcat(stage, "-P", "-t", _new_topic(stage), *theirs or (), "-l", stage.once(_lines, form))

    return Row(name, run) if theirs is None else Row(name, run, "kcat", run_kcat, _KCAT_MISSING)


def _consume(name: str, words: str, ours: Sequence[str], theirs: Sequence[str]) -> Row:
    def run(stage: Stage, venv: Path) -> Cost:
        return _rk(stage, venv, "consume", _old_topic(stage, words), "--from-beginning", "--until-end", *ours)

    def run_kcat(stage: Stage) -> Cost:
        return _kcat(stage, "-C", "-t", _old_topic(stage, words), "-o", "beginning", "-c", stage.size.records, *theirs)

    return Row(name, run, "kcat", run_kcat, _KCAT_MISSING)


def _crowded(stage: Stage) -> Stage:
    """Give the node many topics, and as many groups."""

    async def create() -> None:
        names = [stage.new_name() for _ in range(stage.size.things)]
        async with Admin(servers) as admin:
            await admin.create_topics(NewTopic(name=name, num_partitions=2) for name in names)
            for name in names:
                await admin.alter_consumer_group_offsets(name, {TopicPartition(name, 0): 0})

    servers = _servers(stage)
    asyncio.run(create())
    return stage


ROWS: Final = (
    _client("client: send", "send"),
    _client("client: send, and await each future", "send", "awaited"),
    _client("client: send, and gather the futures", "send", "gathered"),
    _client("client: transactions", "send", "transactions"),
    _client("client: consume", "read"),
    _client("blocking: send", "blocking_send"),
    _client("blocking: send, and take each result", "blocking_send", "awaited"),
    _produce("rk produce", "values", [], []),
    _produce("rk produce, with keys", "keys", ["--key-separator", "|"], ["-K", "|"]),
    _produce("rk produce, JSON", "json", ["--format", "json"], None),
    _consume("rk consume", ENGLISH, [], []),
    _consume("rk consume, template", ENGLISH, ["--template", r"{offset} {key} {value}\n"], ["-f", r"%o %k %s\n"]),
    _consume("rk consume, JSON", ENGLISH, ["--json"], ["-J"]),
    _consume("rk consume, JSON, not ASCII", OTHER_LANGUAGES, ["--json"], ["-J"]),
    Row(
        "rk topic list",
        lambda stage, venv: _rk(stage.once(_crowded), venv, "topic", "list"),
        "kcat",
        lambda stage: _kcat(stage.once(_crowded), "-L"),
        _KCAT_MISSING,
    ),
    Row(
        "rk group list",
        lambda stage, venv: _rk(stage.once(_crowded), venv, "group", "list"),
        "confluent-kafka",
        lambda stage: _program(THIS, "peer_groups", _servers(stage.once(_crowded))),
    ),
)
