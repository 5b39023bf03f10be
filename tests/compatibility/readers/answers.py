"""The output of commands: exit codes, and names and types in the documents that `--json` prints.

The commands run against an in-process cluster of two nodes, which has a group with a member, a partition being
reassigned, quotas, and records with keys and headers. A second cluster is the source of a link, a third has a backup, and a fourth jobs.
So a field is in the list only if a script can see it.
"""

from __future__ import annotations

import asyncio
import io
import json
import shlex
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from importlib import import_module
from pathlib import Path
from threading import Event, Thread
from typing import Final
from unittest.mock import patch

from raftkafka.cli.commands import man
from raftkafka.cli.main import main
from raftkafka.client import Admin, Consumer, OffsetAndMetadata, Producer, RejectRecord, ShareConsumer, ShareRecord
from raftkafka.client.jobs.calls import DEFAULT_GROUP, Call, call_in
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.jobs.listing import LISTED_STATES, list_jobs
from raftkafka.client.jobs.queue_view import QueueView
from raftkafka.client.jobs.results import encoded_result, provide_results
from raftkafka.model.queues import results_topic
from raftkafka.testing import BlockingCluster
from tests.support.archives import FROZEN, Archive
from tests.support.backups import until_saved, with_backup
from tests.support.waiting import eventually

Found = Iterator[tuple[str, str]]

_MOVE: Final = '{"version":1,"partitions":[{"topic":"moving","partition":0,"replicas":[OTHER]}]}'
_OFFSETS: Final = '{"partitions":[{"topic":"moving","partition":0,"offset":1}]}'
_CLUSTER_FILES: Final = {
    "DRIFTED": "{topics: {logs: {partitions: 1}}, version: 1}",
    "MATCHING": "{scope: {prefixes: shop.}, topics: {}, version: 1}",
}
_PROPERTIES: Final = {"num.partitions": "1", "default.replication.factor": "1", "log.segment.bytes": "1000000"}
_PATIENCE_S: Final = 60
_QUEUE: Final = "tasks.default"
_KINDS: Final = {str: "text", bool: "true or false", int: "integer", float: "number", type(None): "null"}

_WHILE_IT_RUNS: Final = """
topic create new --partitions 2 --replication-factor 1 --json
topic create new --json
topic list --json
topic describe logs --json
topic describe missing --json
topic alter new --partitions 3 --json
topic delete new --json
produce logs --file LINES --partition 0 --key-separator : --header lang=en --json
produce logs --file BINARY --partition 1 --key-separator : --json
consume logs --partition 0 --offset 0 --max-messages 1 --json
consume logs --partition 1 --offset 0 --max-messages 1 --json
bench producer moving --records 3000 --record-size 1000 --json
bench consumer moving --records 100 --json
bench latency moving --records 20 --rate 1000 --json
config set retention.ms=3600000 --topic logs --json
config set log.retention.ms=86400000 --all-brokers --json
config set producer_byte_rate=100000000 --client-id importer --json
config set leader.replication.throttled.replicas=* follower.replication.throttled.replicas=* --topic moving
config set leader.replication.throttled.rate=1 follower.replication.throttled.rate=1 --all-brokers
config set no.such.key=1 --topic logs
config describe --topic logs --json
config describe --broker 1 --json
config describe --all-brokers --json
config describe --json
apply DRIFTED --check --json
apply DRIFTED --json
apply MATCHING --json
apply MATCHING --check --json
config delete retention.ms --topic logs --json
cluster status --json
cluster may-stop 1 --json
cluster may-stop 9 --json
cluster replicate moving --dry-run --json
cluster elect-leaders --topic logs --json
cluster drain 1 --cancel --json
cluster balance --cancel --json
cluster remove 9 --json
cluster remove 9 --if-exists --json
reassign generate --topic logs --brokers 1,2 --json
reassign execute MOVE --json
reassign list --json
reassign verify MOVE --json
reassign cancel MOVE --json
group reset-offsets gone --topic logs --to-earliest --json
group reset-offsets gone --topic logs --to-earliest --execute --json
group list --json
group describe readers --json
group describe missing --json
group delete readers --json
group delete-offsets gone --topic logs --json
group delete gone --json
why partition logs-0 --json
why group readers --json
topic delete-records logs --before -1 --json
"""
_WITH_A_SOURCE: Final = """
link check --from SOURCE --json
link check --from BOOTSTRAP --json
link create move --from SOURCE --topics far --throttle 100000000 --json
link create move --from SOURCE --json
link check move --json
link alter move --exclude-topics near --exclude-groups local --json
link pause move --json
link promote move --json
link resume move --json
link status --json
link status move --partitions --json
link status missing --json
link delete move --json
link promote move --quiet-ms 0 --json
link delete move --delete-topics --json
"""
_WITH_A_BACKUP: Final = """
backup list --json
backup list --from EMPTY --json
backup verify --json
backup restore --json
backup restore --topic saved --as copy --dry-run --json
backup restore --topic saved --as copy --json
backup restore --topic missing --json
backup status --json
backup cancel --json
backup now --json
"""
_WITH_JOBS: Final = """
jobs list --json
jobs show dead --json
jobs show done --json
jobs show missing --json
jobs retry dead --json
jobs retry done --json
jobs cancel delayed --yes --json
jobs cancel done --yes --json
"""
_WHEN_IT_HAS_STOPPED: Final = """
lint SERVER --json
lint SERVER WRONG --json
log dump SEGMENT --json
log dump SEGMENT --deep --json
log dump INDEX --json
log dump TIMEINDEX --json
log verify SEGMENT --json
log verify DAMAGED --json
log verify UNREPLAYED --json
log replay KILLED
log replay SEGMENT
restore show SERVER --json
restore begin SERVER --json
broker WRONG
broker --check SERVER
broker --check WRONG
topic
topic list --no-such-option
no-such-command
--version
--help
man
completion bash
"""
_SCRIPTS: Final = """
kafka-topics.sh
kafka-topics.sh --help
kafka-topics.sh --version
kafka-topics.sh --no-such-option
kafka-topics.sh --bootstrap-server BOOTSTRAP --list
kafka-topics.sh --bootstrap-server BOOTSTRAP --describe --topic missing
kafka-topics.sh --bootstrap-server BOOTSTRAP --create --topic made --partitions 2 --replication-factor 1 --config retention.ms=60000
kafka-topics.sh --bootstrap-server BOOTSTRAP --create --topic made --partitions two
kafka-topics.sh --bootstrap-server BOOTSTRAP --create --topic made --if-not-exists
kafka-topics.sh --bootstrap-server BOOTSTRAP --alter --topic made --partitions 3
kafka-configs.sh --bootstrap-server BOOTSTRAP --alter --entity-type topics --entity-name made --add-config retention.ms=1
kafka-configs.sh --bootstrap-server BOOTSTRAP --describe --entity-type topics --entity-name moving
kafka-console-consumer.sh --bootstrap-server BOOTSTRAP --topic moving --from-beginning --max-messages 1 --timeout-ms 60000
kafka-leader-election.sh --bootstrap-server BOOTSTRAP --election-type preferred --topic made --partition 0
kafka-delete-records.sh --bootstrap-server BOOTSTRAP --offset-json-file OFFSETS
kafka-reassign-partitions.sh --bootstrap-server BOOTSTRAP --reassignment-json-file MOVE --verify
kafka-consumer-groups.sh --bootstrap-server BOOTSTRAP --reset-offsets --group late --topic moving --to-earliest --execute
kafka-consumer-groups.sh --bootstrap-server BOOTSTRAP --list
kafka-consumer-groups.sh --bootstrap-server BOOTSTRAP --describe --group missing
kafka-consumer-groups.sh --bootstrap-server BOOTSTRAP --delete --group late
kafka-topics.sh --bootstrap-server BOOTSTRAP --delete --topic made
kafka-topics.sh --bootstrap-server BOOTSTRAP --create --topic skewed --replica-assignment 1,1,1,1,1,1,1,1
rk cluster balance --bootstrap-server BOOTSTRAP --dry-run --json
kafka-server-start.sh
kafka-server-start.sh WRONG
zookeeper-server-start.sh
zookeeper-server-start.sh zookeeper.properties
"""


def facts() -> Found:
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        words = _files(directory)
        with BlockingCluster(
            nodes=2, topics={"logs": 2, "moving": 1}, directory=directory / "cluster", properties=_PROPERTIES
        ) as cluster:
            words["BOOTSTRAP"] = cluster.bootstrap
            with _reader(cluster.bootstrap):
                for line in _lines(_WHILE_IT_RUNS):
                    if "MOVE" in line:
                        other = 3 - cluster.leader("moving")
                        Path(words["MOVE"]).write_text(_MOVE.replace("OTHER", str(other)), encoding="utf-8")
                    yield from _answer(f"rk {line}", ["--bootstrap-server", cluster.bootstrap], words)
            for line in _lines(_SCRIPTS):
                yield from _answer(line, [], words)
            with BlockingCluster(topics={"far": 1, "logs": 2}) as source:
                words["SOURCE"] = source.bootstrap
                for line in _lines(_WITH_A_SOURCE):
                    if line == "link status --json":
                        asyncio.run(_link_at_rest(cluster.bootstrap))
                    yield from _answer(f"rk {line}", ["--bootstrap-server", cluster.bootstrap], words)
        with BlockingCluster(topics=["saved"], properties=with_backup(directory / "objects")) as cluster:
            words["EMPTY"] = f"file://{directory / 'cluster'}"
            asyncio.run(_saved(cluster.bootstrap))
            for line in _lines(_WITH_A_BACKUP):
                yield from _answer(f"rk {line}", ["--bootstrap-server", cluster.bootstrap], words)
        with BlockingCluster(topics=[_QUEUE]) as cluster:
            asyncio.run(_worked_on(cluster.bootstrap))
            for line in _lines(_WITH_JOBS):
                yield from _answer(f"rk {line}", ["--bootstrap-server", cluster.bootstrap], words)
        with patch.object(man, "page", side_effect=KeyboardInterrupt):
            yield from (
                (name.replace("man", "COMMAND, interrupted"), code) for name, code in _answer("rk man", [], words)
            )
        words |= _left(directory / "cluster")
        for line in _lines(_WHEN_IT_HAS_STOPPED):
            yield from _answer(f"rk {line}", [], words)


def _lines(text: str) -> list[str]:
    return text.strip().splitlines()


def _files(directory: Path) -> dict[str, str]:
    """Paths for the uppercase placeholders."""
    words = {name: str(directory / name.lower()) for name in ("LINES", "BINARY", "MOVE", "OFFSETS", "WRONG", "DAMAGED")}
    for name, text in _CLUSTER_FILES.items():
        words[name] = str(directory / name.lower())
        Path(words[name]).write_text(text, encoding="utf-8")
    Path(words["OFFSETS"]).write_text(_OFFSETS, encoding="utf-8")
    Path(words["BINARY"]).write_bytes(b"\xff:\xfe\n")
    Path(words["LINES"]).write_text("key:value\n", encoding="utf-8")
    Path(words["WRONG"]).write_text("broker.id=many\n", encoding="utf-8")
    return words


def _left(directory: Path) -> dict[str, str]:
    """Paths of files that a stopped node has left."""
    segment = next(each for each in sorted(directory.glob("node-*/moving-0/*.log")) if each.stat().st_size)
    damaged = segment.parent.parent.parent / segment.name
    damaged.write_bytes(segment.read_bytes()[:-1] + b"~")
    index = {kind: str(segment.with_suffix(f".{kind.lower()}")) for kind in ("INDEX", "TIMEINDEX")}
    Archive(FROZEN / "745509a" / "write_journal.tar.xz").unpack(directory / "killed")
    killed = {"KILLED": str(directory / "killed/node-1"), "UNREPLAYED": str(directory / "killed/node-1/orders-0")}
    server = f"{segment.parent.parent}.properties"
    return {"SERVER": server, "SEGMENT": str(segment), "DAMAGED": str(damaged), **index, **killed}


@contextmanager
def _reader(bootstrap: str) -> Iterator[None]:
    """A consumer in the group `readers` inside the `with` block."""
    member, leave = Event(), Event()

    async def read() -> None:
        async with Consumer(bootstrap, group_id="readers") as consumer:
            consumer.subscribe(["logs"])
            while not leave.is_set():
                await consumer.poll(timeout_ms=20)
                if consumer.assignment() and not member.is_set():
                    await consumer.commit(dict.fromkeys(consumer.assignment(), OffsetAndMetadata(0)))
                    member.set()

    thread = Thread(target=lambda: asyncio.run(read()))
    thread.start()
    assert member.wait(_PATIENCE_S), "the consumer does not join the group"
    try:
        yield
    finally:
        leave.set()
        thread.join()


async def _link_at_rest(bootstrap: str) -> None:
    """Until then, a status may list passing problems."""
    async with Admin(bootstrap) as admin:

        async def is_at_rest() -> bool:
            [link] = await admin.describe_links()
            return link.lag == 0 and not link.problems and [each.problem for each in link.topics] == [None]

        await eventually(is_at_rest, "the link has copied its topic")


async def _saved(bootstrap: str) -> None:
    async with Admin(bootstrap) as admin:
        await until_saved(admin)


async def _worked_on(bootstrap: str) -> None:
    """Leaves jobs whose ids are their states. The one that is done has a result."""

    async def handle(record: ShareRecord) -> None:
        if call_in(record.value).id == "dead":
            raise RejectRecord("no such address")
        await producer.send_and_wait(results_topic(_QUEUE), encoded_result("done", "sent"), key=key_of("done"))
        consumer.drain()

    async with Admin(bootstrap) as admin, Producer(bootstrap) as producer:
        await provide_results(admin, _QUEUE)
        for job_id, delay in (("dead", None), ("done", None), ("delayed", 3_600)):
            call = Call(job_id, "shop.mail", ["ada"], {"text": "Hi"}, "shop", enqueued_ms=1)
            await producer.send_and_wait(_QUEUE, call.encoded(), delay=delay)
        async with ShareConsumer(bootstrap, group_id=DEFAULT_GROUP) as consumer:
            consumer.subscribe([_QUEUE])
            await consumer.run(handle)

        async def are_all_listed() -> bool:
            view = await QueueView.open(admin, _QUEUE)
            return [each.state async for each in list_jobs(view, LISTED_STATES, 1)] == ["dead", "delayed"]

        await eventually(are_all_listed, "the dead and the delayed job are listed")


def _answer(line: str, more: Sequence[str], words: Mapping[str, str]) -> Found:
    code, printed = _run([words.get(word, word) for word in shlex.split(line)], more)
    yield f"{line}: exit code", str(code)
    if "--json" in line:
        found: dict[str, set[str]] = {}
        for document in printed.splitlines():
            for name, kind in _names(f"{line}: document", json.loads(document)):
                found.setdefault(name, set()).add(kind)
        for name, kinds in found.items():
            yield name, " or ".join(sorted(kinds))


def _run(words: Sequence[str], more: Sequence[str]) -> tuple[int, str]:
    printed = io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True)
    with redirect_stdout(printed), redirect_stderr(io.StringIO()) as said:
        if words[0] == "rk":
            code = main([*words[1:], *more])
        else:
            module = words[0].removesuffix(".sh").removeprefix("kafka-").replace("-", "_")
            with patch.object(sys, "argv", list(words)):
                try:
                    import_module(f"raftkafka.operations.kafka_scripts.{module}").run()
                except SystemExit as end:
                    code = int(end.code or 0)
    printed.seek(0)
    assert "Traceback" not in said.getvalue(), said.getvalue()
    return code, printed.read()


def _names(path: str, value: object) -> Found:
    """Name and type of each part of a JSON value. The elements of a list share their names."""
    if isinstance(value, dict):
        yield path, "object"
        for name, inner in value.items():
            yield from _names(f"{path}.{name}", inner)
    elif isinstance(value, list):
        yield path, "list"
        for inner in value:
            yield from _names(f"{path}[]", inner)
    else:
        yield path, _KINDS[type(value)]
