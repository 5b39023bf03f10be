"""What a point costs the store while every partition is written, with few partitions and with many."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import mean, median
from typing import Final

from benchmarks.backup.scene import PARTITIONS, interval_s, site_of, sleep_until, with_backup
from benchmarks.load.control import TIMEOUT_S
from benchmarks.load.script import batch_of
from benchmarks.load.workloads import Shape
from benchmarks.tiers.scene import Plan, Row
from benchmarks.tiers.store import store_in
from raftkafka.services.backup.controller.backup_rounds import MERGE_EVERY

COLUMNS: Final = (
    "partitions", "points", "requests for a point", "mean", "most", "written for a point, kB", "uploaded, kB",
    "the last point's object, kB",
)  # fmt: skip
WRITTEN_BYTES: Final = 1_000_000
"""The least between two points, however many partitions share them."""


def rows(plan: Plan) -> Iterator[Row]:
    """Both clusters run at once, because no figure is a time."""
    counts = [plan.times(each, least=3) for each in PARTITIONS]
    with ThreadPoolExecutor() as threads:
        found = list(threads.map(partial(_measure, plan), counts))
    fewest = median(each["requests"] for each in found[0])
    for partitions, points in zip(counts, found, strict=True):
        requests = [each["requests"] for each in points]
        sizes = [mean(each[what] for each in points) for what in ("written_bytes", "put_bytes")]
        cells = (partitions, len(points), f"{median(requests):.1f}", f"{mean(requests):.1f}", max(requests))
        is_met = None if points is found[0] else median(requests) <= fewest
        yield Row((*cells, *[f"{each / 1000:,.1f}" for each in (*sizes, points[-1]["point_bytes"])]), is_met)


def _measure(plan: Plan, partitions: int) -> list[Counter[str]]:
    """The store's counts for each interval. One of them has a merge."""
    shape = Shape(
        partitions, 3, in_flight=1, per_request=partitions, records=1, record_bytes=WRITTEN_BYTES // partitions
    )
    with store_in(plan.directory) as store, site_of(3, plan, with_backup(plan, store.settings())) as site:
        topic, points = "points", []
        load = site.load(shape, topic)
        site.until_saved(-math.inf)
        before, ends = store.counts(), site.ends(topic)
        for _ in range(plan.times(MERGE_EVERY)):
            load.produce(TIMEOUT_S, partitions * len(batch_of(shape, "none")))
            earlier, ends = ends, site.ends(topic)
            if any(ends[index] == end for index, end in earlier.items()):
                raise RuntimeError("a partition was not written")
            sleep_until(site.until_saved(time.monotonic()) + interval_s(plan) / 4)
            points.append((after := store.counts()) - before)
            points[-1]["written_bytes"] = (sum(ends.values()) - sum(earlier.values())) * len(batch_of(shape, "none"))
            points[-1]["point_bytes"] = max(store.bucket.glob("points/*/*.point")).stat().st_size
            before = after
    return points
