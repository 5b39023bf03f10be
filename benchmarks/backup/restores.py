"""A restore into a new cluster, beside a plain parallel download of the same objects."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.backup.scene import Site, site_of, with_backup
from benchmarks.defaults.turns import SHAPES
from benchmarks.load.control import TIMEOUT_S
from benchmarks.nodes import bootstrap
from benchmarks.processes import cpu_s
from benchmarks.tiers.backlog import AT_ONCE
from benchmarks.tiers.scene import GIB, MIB, Plan, Row, own_process
from benchmarks.tiers.store import LIMITED, UNLIMITED, Store, download, store_in
from raftkafka.client import Admin
from raftkafka.model.api.backup import BackupSource
from raftkafka.model.backup import UNUSED_OFFSETS_MIN
from raftkafka.storage.backup.names import DATA
from tests.support.stores.object_stores import SeaweedFS

COLUMNS: Final = (
    "store", "nodes and replicas", "restore, MB/s", "download, MB/s", "of the plain download",
    "download to files, MB/s", "of that", "download, s/GiB", "nodes, s/GiB", "store, s/GiB",
)  # fmt: skip
SHARE_MIN: Final = 0.5
_TOPIC: Final = "restored"


def rows(plan: Plan) -> Iterator[Row]:
    with TemporaryDirectory(dir=plan.directory) as directory, SeaweedFS(Path(directory)) as weed:
        store = Store(weed.port, weed.pid, Path(directory))
        yield from _rows(plan, "SeaweedFS", store, _saved(plan, store), [it for it in weed.objects() if DATA in it])
    with store_in(plan.directory) as store:
        ends = _saved(plan, store)
        for name, conditions in (("50 ms", UNLIMITED), ("50 ms, limited", LIMITED)):
            store.impose(conditions)
            yield from _rows(plan, name, store, ends, store.backup_objects())


def _saved(plan: Plan, store: Store) -> Mapping[int, int]:
    """Leave the backup of a lost cluster in the store. Returns the ends of its partitions."""
    with site_of(3, plan, with_backup(plan, store.settings())) as site:
        site.load(SHAPES["16k"], _TOPIC).produce(TIMEOUT_S, plan.times(GIB, least=64 * MIB))
        site.until_saved(time.monotonic())
        return site.ends(_TOPIC)


def _rows(plan: Plan, name: str, store: Store, ends: Mapping[int, int], objects: Sequence[str]) -> Iterator[Row]:
    downloads, restores = {0: [], 1: [], 3: []}, {1: [], 3: []}
    for _ in range(plan.turns):
        for copies, found in downloads.items():
            found.append(max(_download(plan, store, objects, at_once, copies) for at_once in AT_ONCE))
        for count, found in restores.items():
            with site_of(count, plan, store.settings()) as site:
                os.sync()
                found.append(_measure(site, lambda: cpu_s(store.pid)))
                skipped = {end - ends[index] for index, end in site.ends(_TOPIC).items()}
                if len(skipped) != 1 or min(skipped) < UNUSED_OFFSETS_MIN:
                    raise RuntimeError("the restored partitions end at other offsets")
    plain_rate, plain_s = map(median, zip(*downloads[0], strict=True))
    for count, found in restores.items():
        rate, *used_s = map(median, zip(*found, strict=True))
        cells = [name, count, f"{rate:,.0f}"]
        for other in (plain_rate, median(each for each, _ in downloads[count])):
            cells += [f"{other:,.0f}", f"{rate / other:.2f}"]
        yield Row((*cells, *[f"{each:.2f}" for each in (plain_s, *used_s)]), rate >= SHARE_MIN * plain_rate)


def _download(plan: Plan, store: Store, objects: Sequence[str], at_once: int, copies: int) -> tuple[float, float]:
    """MB/s, and the processor seconds for a GiB. Without copies, the bytes are dropped."""
    with own_process() as process, ExitStack() as stack:
        into = [Path(stack.enter_context(TemporaryDirectory(dir=plan.directory))) for _ in range(copies)]
        os.sync()
        size, seconds, used_s = process.submit(download, store, objects, at_once, into).result()
    return size / 1e6 / seconds, used_s * GIB / size


def _measure(site: Site, store_s: Callable[[], float]) -> tuple[float, float, float]:
    """MB/s from the request for the plan until the topic is open, and the nodes' and the store's seconds for a GiB."""

    async def restore() -> tuple[float, float, float]:
        async with Admin(bootstrap(site.nodes)) as admin:
            await admin.describe_cluster()
            began_s, before = time.monotonic(), (site.cpu_s(), store_s())
            size = (await admin.wait_for_restore(await admin.restore_backup(BackupSource()))).size_bytes
            rate = size / 1e6 / (time.monotonic() - began_s)
            return rate, (site.cpu_s() - before[0]) * GIB / size, (store_s() - before[1]) * GIB / size

    return asyncio.run(restore())
