"""The rows of what runs in a node. Each installation has a node of its own, whose processor time counts."""

from __future__ import annotations

import asyncio
import json
import secrets
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from http.client import HTTPConnection
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from benchmarks.interfaces.clients import ENGLISH, THIS, filled_topic
from benchmarks.interfaces.stage import Cost, Row, Stage, node_of
from benchmarks.link import mirror_maker
from benchmarks.link.copies import Backlog, Copier, Link, Logs, Workload
from benchmarks.load.brokers import Brokers
from benchmarks.load.control import TIMEOUT_S, Control
from benchmarks.load.generator import Load
from benchmarks.load.workloads import Shape
from benchmarks.nodes import NodeProcess, bootstrap
from benchmarks.processes import cpu_s
from benchmarks.tiers import readers
from benchmarks.tiers.scene import MIB, PROMPT, Topic, own_process, until
from benchmarks.tiers.store import Store, download, store_in, upload
from raftkafka.client import Admin
from raftkafka.model.api.backup import BackupSource
from tests.support.nodes.ports import free_port

_AT_ONCE: Final = 16
_SEGMENTS: Final = 8
_SHAPE: Final = Shape(partitions=3, connections=1, in_flight=5, per_request=3, records=40, record_bytes=700)
_BACKUP: Final = {"backup.enable": "true", "backup.interval.ms": 3_600_000}
"""Only `save_backup` saves a point, so the writes are no part of its cost."""
_WARM_UP_COPIES: Final = 3
_TOKEN: Final = secrets.token_hex(32)


def _cost(pids: Sequence[int], work: Callable[[], object]) -> Cost:
    before_s = sum(map(cpu_s, pids))
    work()
    return Cost(sum(map(cpu_s, pids)) - before_s)


def _brokers(node: NodeProcess, configs: Mapping[str, str] | None = None) -> Brokers:
    return Brokers([node.port], [node.pid], None, configs or {})


def _call(node: NodeProcess, work: Callable[[Admin], Awaitable[object]]) -> None:
    async def call() -> None:
        async with Admin(bootstrap([node])) as admin:
            await work(admin)

    asyncio.run(call())


# HTTP


class _Site:
    """A node with a registry and a topic. It has served each kind of request, and so has imported its modules."""

    def __init__(self, stage: Stage, venv: Path) -> None:
        self._stage, port = stage, free_port()
        (token := stage.directory / "token").write_text(_TOKEN)
        token.chmod(0o600)
        settings = {"schema.registry.listener": f"HTTP://127.0.0.1:{port}", "http.auth.token.file": token}
        self.node = stage.enter_context(node_of(venv, settings))
        self._api, self._registry = (
            stage.enter_context(closing(HTTPConnection("127.0.0.1", each))) for each in (self.node.http_port, port)
        )
        self._messages = f"/api/v1/topics/{filled_topic(stage, self.node, ENGLISH)}/messages"
        for work in (self.produce, self.read, self.register):
            work(1)

    def produce(self, count: int) -> None:
        for number in range(count):
            _ask(self._api, self._messages, {"key": str(number), "value": "v" * self._stage.size.value_bytes})

    def read(self, count: int) -> None:
        """Page through ten times as many records."""
        start, left = "earliest", min(10 * count, self._stage.size.records)
        while left > 0:
            page = _ask(self._api, f"{self._messages}?limit={min(left, 500)}&from={start}")
            start = "next:" + ",".join(f"{index}:{offset}" for index, offset in page["next"].items())
            left -= len(page["messages"])

    def register(self, count: int) -> None:
        """For each schema, the requests of a producer that registers it, of one that looks it up, and of a consumer."""
        for _ in range(count):
            name = self._stage.new_name().replace("-", "_")
            fields = [{"name": f"field_{each}", "type": ["null", "string"]} for each in range(12)]
            schema = {"schema": json.dumps({"type": "record", "name": name, "fields": fields})}
            number = _ask(self._registry, f"/subjects/{name}/versions", schema)["id"]
            _ask(self._registry, f"/subjects/{name}", schema)
            _ask(self._registry, f"/schemas/ids/{number}")


def _ask(connection: HTTPConnection, path: str, body: object = None) -> Any:
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {_TOKEN}"}
    connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
    if (response := connection.getresponse()).status >= 300:
        raise RuntimeError(f"{path}: {response.read()!r}")
    return json.load(response)


def _http(work: Callable[[_Site, int], None], stage: Stage, venv: Path) -> Cost:
    site = _Site(stage, venv)
    return _cost([site.node.pid], partial(work, site, stage.size.things))


# Links


class _Copying:
    """A source with one topic, a target, and the link of an installation or else MirrorMaker between them."""

    def __init__(self, stage: Stage, venv: Path | None) -> None:
        source, target = (_brokers(stage.enter_context(node_of(each, {}))) for each in (THIS, venv or THIS))
        at_source, at_target = (stage.enter_context(Control(each.ports, None)) for each in (source, target))
        self._batches = max(1, stage.size.stored_bytes // (_SHAPE.records * _SHAPE.record_bytes))
        self._backlog = Backlog(source, at_source, "copied", Workload(_SHAPE.records, _SHAPE.record_bytes, "none", 0))
        self._target = Logs(target, at_target, "copied")
        self._copier: Copier = (
            Link(target, source.ports[0])
            if venv
            else stage.enter_context(mirror_maker.mirror_maker(stage.directory, source.ports[0], target.ports[0]))
        )
        for _ in range(1 if venv else _WARM_UP_COPIES):
            self.copy()

    def copy(self) -> Cost:
        self._backlog.fill(self._batches)
        pids = list({self._copier.pid, *self._target.broker.pids})
        return _cost(pids, partial(self._backlog.copy, self._copier, self._target))


# The object store


class _Storing:
    """A store, and a node that has used it once, and so has imported its library."""

    def __init__(self, stage: Stage, venv: Path, with_backup: bool) -> None:
        self._stage = stage
        self.store = stage.enter_context(store_in(stage.directory))
        self.node = stage.enter_context(node_of(venv, self.store.settings() | (_BACKUP if with_backup else PROMPT)))
        self._control = stage.enter_context(Control([self.node.port], None))
        self._segment_bytes = max(MIB, stage.size.stored_bytes // _SEGMENTS)
        if with_backup:
            _call(self.node, Admin.save_backup)
        else:
            self.tier()

    def write(self, configs: Mapping[str, str] | None = None) -> str:
        load = Load(_brokers(self.node, configs), self._control, _SHAPE, "none")
        load.create_topic(topic := self._stage.new_name())
        load.produce(TIMEOUT_S, self._stage.size.stored_bytes)
        return topic

    def tier(self) -> Cost:
        """The cost of uploading a backlog, scaled to include its active segments, which stay on the disk."""
        topic = self.write({"segment.bytes": str(self._segment_bytes)})
        logs = sorted(self.node.properties.parent.glob(f"logs/{topic}-*/*.log"))
        closed = sum(each.stat().st_size for each, later in pairwise(logs) if each.parent == later.parent)
        enough = self.store.counts()["put_bytes"] + closed

        def tier() -> None:
            self._control.set_config(topic, "remote.storage.enable", "true")
            until(lambda: self.store.counts()["put_bytes"] >= enough, "the segments are uploaded", step_s=0.02)

        return Cost(_cost([self.node.pid], tier).work_s * self._stage.size.stored_bytes / closed)

    def read(self) -> Cost:
        """The cost of serving a backlog that only the store has, scaled like `tier`."""
        topic = Topic([self.node.port], self._stage.new_name(), 1, self._segment_bytes)
        reader = readers.Reader(self.node.port, topic.name, topic.fill(self._stage.size.stored_bytes))
        used_s = _cost([self.node.pid], partial(readers.read, [reader])).work_s
        if reader.offsets or reader.errors:
            raise RuntimeError(f"{reader.errors} reads have failed, and {reader.offsets} are left")
        return Cost(used_s * self._stage.size.stored_bytes / reader.size_bytes)

    def back_up(self) -> Cost:
        self.write()
        return _cost([self.node.pid], partial(_call, self.node, Admin.save_backup))


def _saved(stage: Stage) -> Store:
    """A store with the backup of a cluster that has stopped."""
    storing = _Storing(stage, THIS, with_backup=True)
    storing.back_up()
    storing.node.stop()
    return storing.store


def _restore(stage: Stage, venv: Path) -> Cost:
    async def restore(admin: Admin) -> None:
        started = await admin.restore_backup(BackupSource())
        assert started is not None, "the backup has a topic"
        await admin.wait_for_restore(started)

    with node_of(venv, stage.once(_saved).settings()) as node:
        return _cost([node.pid], partial(_call, node, restore))


def _plain_upload(stage: Stage) -> Cost:
    store = stage.once(_saved)
    with own_process() as process:
        return Cost(process.submit(upload, store, store.backup_objects(), _AT_ONCE).result()[-1])


def _plain_download(stage: Stage) -> Cost:
    store = stage.once(_saved)
    with own_process() as process, TemporaryDirectory(dir=stage.directory) as into:
        return Cost(process.submit(download, store, store.backup_objects(), _AT_ONCE, [Path(into)]).result()[-1])


ROWS: Final = (
    Row("HTTP: produce", partial(_http, _Site.produce)),
    Row("HTTP: read", partial(_http, _Site.read)),
    Row("registry", partial(_http, _Site.register)),
    Row(
        "link",
        lambda stage, venv: stage.once(_Copying, venv).copy(),
        "MirrorMaker 2",
        lambda stage: stage.once(_Copying, None).copy(),
        mirror_maker.MISSING,
    ),
    Row("tiering: upload", lambda stage, venv: stage.once(_Storing, venv, False).tier(), "obstore", _plain_upload),
    Row("tiering: read", lambda stage, venv: stage.once(_Storing, venv, False).read(), "obstore", _plain_download),
    Row("backup", lambda stage, venv: stage.once(_Storing, venv, True).back_up(), "obstore", _plain_upload),
    Row("restore", _restore, "obstore", _plain_download),
)
