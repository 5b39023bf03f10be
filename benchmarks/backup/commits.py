"""The delays of librdkafka's transactions, by turns without and with a backup, and the length of the backup's holds."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import cycle, islice
from typing import Final

from confluent_kafka import Producer

from benchmarks.backup.probe import HOLDS_FILE
from benchmarks.backup.scene import PARTITIONS, Site, interval_s, site_of, sleep_until, with_backup
from benchmarks.load.control import TIMEOUT_S
from benchmarks.tiers.scene import Plan, Row
from benchmarks.tiers.store import store_in

COLUMNS: Final = (
    "partitions", "of", "count with backup", "p50, ms", "with backup", "p99, ms", "with backup", "longest, ms", "with backup",
)  # fmt: skip
GROWTH_MAX_S: Final = 0.05
TURNS: Final = 2
PRODUCERS: Final = 4
RECORDS: Final = 5
"""Of a transaction, each for another partition."""
EVERY_S: Final = 0.04
"""A producer begins a transaction so often, or as soon as its last one has ended."""
_TOPIC: Final = "transactions"
_PROBED: Final = (sys.executable, "-m", "benchmarks.backup.probe")
_RANKS: Final = (0.5, 0.99, 1)

Delays = list[tuple[float, float]]
"""The seconds of each commit, and of its whole transaction."""


def rows(plan: Plan) -> Iterator[Row]:
    with (
        store_in(plan.directory) as store,
        site_of(3, plan, {}) as off,
        site_of(3, plan, with_backup(plan, store.settings()), _PROBED) as on,
    ):
        for count in PARTITIONS:
            partitions = plan.times(count, least=PRODUCERS * RECORDS)
            without, delays, holds_s = _turns(plan, off, on, partitions)
            for at, name in enumerate(("commit", "transaction")):
                usual, found = (_ranked([each[at] for each in side]) for side in (without, delays))
                cells = [f"{1000 * each:.1f}" for pair in zip(usual, found, strict=True) for each in pair]
                yield Row((partitions, name, len(delays), *cells), found[1] <= usual[1] + GROWTH_MAX_S)
            cells = [cell for each in _ranked(holds_s) for cell in ("", f"{1000 * each:.1f}")]
            yield Row((partitions, "hold of a node", len(holds_s), *cells))


def _turns(plan: Plan, off: Site, on: Site, partitions: int) -> tuple[Delays, Delays, list[float]]:
    """A turn with the backup lasts one interval, so it has one round wherever it begins."""
    topic, without, delays, holds_s = f"{_TOPIC}-{time.time_ns()}", Delays(), Delays(), list[float]()
    usual, watched = (_Producers(site, topic, partitions) for site in (off, on))
    for _ in range(plan.times(TURNS) * plan.turns):
        without += usual.run(interval_s(plan) / 2)
        _take_holds(on)
        began_s = time.monotonic()
        delays += watched.run(interval_s(plan))
        on.until_saved(began_s)
        holds_s += _take_holds(on)
    for site in (off, on):
        site.control.delete(topic)
    return without, delays, holds_s


class _Producers:
    """They go through all partitions of a new topic in turn."""

    def __init__(self, site: Site, topic: str, partitions: int) -> None:
        site.control.create(topic, partitions, site.brokers.topic_configs)
        self._topic, self._producers = topic, []
        for number in range(PRODUCERS):
            producer = Producer(site.brokers.client_settings() | {"transactional.id": f"{topic}-{number}"})
            producer.init_transactions(TIMEOUT_S)
            producer.list_topics(topic, TIMEOUT_S)
            own = range(number, partitions, PRODUCERS)
            self._transact(producer, own)
            self._producers.append((producer, cycle(own)))

    def run(self, seconds: float) -> Delays:
        with ThreadPoolExecutor(PRODUCERS) as threads:
            found = threads.map(partial(self._work, time.monotonic() + seconds), range(PRODUCERS))
            return [each for delays in found for each in delays]

    def _work(self, end_s: float, number: int) -> Delays:
        (producer, partitions), delays = self._producers[number], Delays()
        time.sleep(EVERY_S * number / PRODUCERS)
        while (began_s := time.monotonic()) < end_s:
            delays.append(self._transact(producer, list(islice(partitions, RECORDS))))
            sleep_until(began_s + EVERY_S)
        return delays

    def _transact(self, producer: Producer, partitions: Sequence[int]) -> tuple[float, float]:
        began_s = time.monotonic()
        producer.begin_transaction()
        for index in partitions:
            producer.produce(self._topic, bytes(1_000), partition=index)
        producer.flush(TIMEOUT_S)
        flushed_s = time.monotonic()
        producer.commit_transaction(TIMEOUT_S)
        return time.monotonic() - flushed_s, time.monotonic() - began_s


def _take_holds(site: Site) -> list[float]:
    found: list[float] = []
    for path in [each.properties.with_name(HOLDS_FILE) for each in site.nodes]:
        if path.exists():
            found += map(float, path.read_text().split())
            path.unlink()
    return found


def _ranked(seconds: Sequence[float]) -> list[float]:
    return [sorted(seconds)[min(int(rank * len(seconds)), len(seconds) - 1)] for rank in _RANKS]
