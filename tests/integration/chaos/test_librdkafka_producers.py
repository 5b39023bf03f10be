"""librdkafka's producers, with five requests in flight, store each record once through faults that pass (I8, I21)."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import threading
from functools import partial
from random import Random

import confluent_kafka
import pytest

from tests.integration.chaos.run import HEAL_S
from tests.integration.chaos.storm import Storm
from tests.support.faults.loop_disks import LoopDisk, why_no_disks
from tests.support.waiting import eventually

PARTITIONS = 3
REPLICAS = {"replicated": 3, "single": 1}
"""With one replica, a full disk or a pause lasts, because no other node takes over."""
PLACES = list(itertools.product(REPLICAS, range(PARTITIONS)))
FAULTS = ("disk_full", "disk_full", "kill", "kill_several", "pause", "stop")
WAITING_MAX = 200
FOREVER_MS = 900_000
SETTINGS = {
    "max.in.flight": 5,
    # librdkafka counts records against its limit of five, so only batches of one record fill the pipeline.
    "batch.num.messages": 1,
    "linger.ms": 0,
    "socket.timeout.ms": 2_000,
    "reconnect.backoff.max.ms": 500,
    "topic.metadata.refresh.interval.ms": 2_000,
    "statistics.interval.ms": 500,
    "log_level": 0,
}


class StormWithFullDisks(Storm):
    """Its faults come in shuffled rounds, so that a short storm has every kind."""

    def __init__(self, cluster, random):
        super().__init__(cluster, random, tell=print, names=FAULTS)
        self._table["disk_full"] = self._disk_full
        self._rounds = itertools.chain.from_iterable(random.sample(FAULTS, len(FAULTS)) for _ in itertools.count())

    async def strike_twice(self):
        """Inject two faults that may overlap, and wait until both have ended."""
        for name in itertools.islice(self._rounds, 2):
            self._table[name]()
            await asyncio.sleep(self.random.uniform(0, 1))
        while self._undo or self._down or self._stopping:
            self._repair(asyncio.get_running_loop().time())
            await asyncio.sleep(0.05)

    def _disk_full(self):
        for node_id in self._some(1):
            self._note("disk_full", node_id)
            filler = self.cluster.disks[node_id].fill()
            self._for_a_while(partial(filler.unlink, missing_ok=True))


class Writer:
    """It writes to all partitions in turn until `stopping` is set. Any error that it would have to handle ends it."""

    def __init__(self, bootstrap, name, settings):
        self.name, self.stopping = name, threading.Event()
        self.sent = {each: [] for each in PLACES}
        self.failures, self.epochs, self.delivered_to = [], set(), set()
        self._numbers = itertools.count()
        self.producer = confluent_kafka.Producer(
            {**SETTINGS, **settings, "bootstrap.servers": bootstrap, "stats_cb": self._on_statistics}
        )

    def _on_statistics(self, text):
        if (producer := json.loads(text)["eos"])["producer_id"] >= 0:
            self.epochs.add((producer["producer_id"], producer["producer_epoch"]))

    def _on_delivery(self, error, message):
        self.delivered_to.add((message.topic(), message.partition()))
        if error is not None:
            self.failures.append(error)

    def send_round(self):
        while len(self.producer) > WAITING_MAX:
            self.producer.poll(0.05)
        for (topic, partition), _ in itertools.product(PLACES, range(5)):
            value = b"%s-%d" % (self.name.encode(), next(self._numbers))
            self.sent[topic, partition].append(value)
            self.producer.produce(topic, value.ljust(500), partition=partition, on_delivery=self._on_delivery)
        self.producer.poll(0)

    def write(self):
        while not self.stopping.wait(0.15):
            self.send_round()
        assert self.producer.flush(HEAL_S) == 0

    def write_in_transactions(self):
        self.producer.init_transactions(HEAL_S)
        while not self.stopping.is_set():
            self.producer.begin_transaction()
            for _ in range(3):
                self.send_round()
                self.stopping.wait(0.15)
            self.producer.commit_transaction(FOREVER_MS / 1000)


async def write_everywhere(writers, writing):
    """Wait until all partitions take records again. On a busy machine, faults would otherwise meet only nodes that start."""
    for each in writers:
        each.delivered_to.clear()
    await eventually(
        lambda: writing.done() or all(len(each.delivered_to) == len(PLACES) for each in writers),
        "both producers write to all partitions",
        timeout_s=HEAL_S,
    )


def stored(bootstrap):
    """The committed values of each partition."""
    settings = {"bootstrap.servers": bootstrap, "group.id": "none", "enable.partition.eof": True, "log_level": 0}
    found, unfinished = {each: [] for each in PLACES}, set(PLACES)
    with contextlib.closing(confluent_kafka.Consumer(settings | {"enable.auto.commit": False})) as consumer:
        consumer.assign([confluent_kafka.TopicPartition(*each, 0) for each in PLACES])
        while unfinished:
            message = consumer.poll(HEAL_S)
            assert message is not None, f"no end of {unfinished}"
            if message.error() is None:
                found[message.topic(), message.partition()].append(message.value().rstrip())
            elif message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
                unfinished.discard((message.topic(), message.partition()))
    return found


@pytest.mark.parametrize(
    "faults",
    [
        pytest.param(12, marks=[pytest.mark.long, pytest.mark.timeout(600)]),
        pytest.param(200, marks=[pytest.mark.nightly, pytest.mark.timeout(1_800)]),
    ],
)
async def test_no_record_is_lost_or_stored_twice(new_cluster, tmp_path, faults):
    if (reason := why_no_disks(tmp_path)) is not None:
        pytest.skip(reason)
    cluster = new_cluster(3, new_disk=partial(LoopDisk, size_mib=256))
    cluster.start()
    await cluster.ready()
    for name, replicas in REPLICAS.items():
        await cluster.create_topic(name, partitions=PARTITIONS, replicas=replicas)
    idempotent = Writer(cluster.bootstrap, "idempotent", {"enable.idempotence": True, "message.timeout.ms": FOREVER_MS})
    transactional = Writer(
        cluster.bootstrap, "transactional", {"transactional.id": "shop", "transaction.timeout.ms": FOREVER_MS}
    )
    writers = idempotent, transactional
    writing = asyncio.gather(*map(asyncio.to_thread, [idempotent.write, transactional.write_in_transactions]))
    storm = StormWithFullDisks(cluster, Random(1))
    try:
        while storm.injected.total() < faults and not writing.done():
            await write_everywhere(writers, writing)
            await storm.strike_twice()
    finally:
        for each in writers:
            each.stopping.set()
    await writing

    def is_complete():
        """A commit returns before its markers are written."""
        found.update(stored(cluster.bootstrap))
        return sum(map(len, found.values())) >= sum(len(values) for each in writers for values in each.sent.values())

    found = {}
    await eventually(partial(asyncio.to_thread, is_complete), "no record is missing")
    print(dict(storm.injected), {each.name: sum(map(len, each.sent.values())) for each in writers})
    for writer, place in itertools.product(writers, PLACES):
        assert [each for each in found[place] if each.startswith(writer.name.encode())] == writer.sent[place]
    assert [(each.failures, len(each.epochs)) for each in writers] == [([], 1)] * 2
    assert {"disk_full", "kill_several"} <= set(storm.injected)
    assert any("No space left" in cluster.node_log(each) for each in cluster.node_ids)
