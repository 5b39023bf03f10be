"""The producers of both clusters, and the groups that commit offsets at the source.

The target's producers get their ids before the link exists, so these ids also occur in the source's batches. They try to
write from the start, and succeed once a topic is promoted.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable
from itertools import count
from random import Random
from typing import Final

from raftkafka.client import TopicPartition
from raftkafka.model.api.groups import KEY_TYPE_TRANSACTION
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import PartitionIndex
from raftkafka.record.build import encode_records
from raftkafka.record.header import GZIP, LZ4, NO_COMPRESSION
from tests.simulation.links.history import Place, Written
from tests.simulation.links.sites import LEDGER, Sites, admin_of, insist, places_of
from tests.simulation.transactions.client import AbortableError, Client, FencedError, GaveUpError, Kind, Links
from tests.simulation.transactions.history import TxnHistory
from tests.simulation.world import World

E = ErrorCode
KEYS: Final = 6
GROUPS: Final = ("readers", "auditors")
OF_TARGET: Final = "own"
"""The names of the target's producers, and so their values, begin with this."""
_FINAL: Final = (
    E.NONE,
    E.POLICY_VIOLATION,
    E.OUT_OF_ORDER_SEQUENCE_NUMBER,
    E.INVALID_PRODUCER_EPOCH,
    E.DUPLICATE_SEQUENCE_NUMBER,
)


class Idempotent:
    """A producer that repeats a batch until it has a final answer."""

    def __init__(self, world: World, random: Random, name: str) -> None:
        self._world = world
        self._random = random
        self._name = name.encode()
        self._links = Links(world, Kind(random.random() < 0.5, 2), random)
        self._numbers = count()
        self._sequences: Counter[Place] = Counter()
        self.producer_id = -1

    async def init(self) -> None:
        """Ask the coordinator of the transactions. It has the first block of ids in both clusters."""
        while self.producer_id < 0:
            with contextlib.suppress(RaftKafkaError):
                if (node_id := await self._links.coordinator("any", KEY_TYPE_TRANSACTION)) >= 0:
                    self.producer_id = (await self._links.ask(node_id, InitProducerId())).producer_id
            await asyncio.sleep(0.05)

    async def write(self, place: Place) -> tuple[E, Written]:
        random, now_ms = self._random, int(self._world.client_clock.now_ms())
        values = tuple([b"%s/%d" % (self._name, next(self._numbers)) for _ in range(random.randint(1, 4))])
        batch = encode_records(
            [(b"%d" % random.randrange(KEYS), each, now_ms, ()) for each in values],
            producer_id=self.producer_id,
            producer_epoch=0,
            base_sequence=self._sequences[place],
            compression=random.choice([NO_COMPRESSION, NO_COMPRESSION, GZIP, LZ4]),
        )
        may_be_stored = False
        while True:
            code, offset = await self._send(place, batch)
            # A request without a response may still arrive after the promotion.
            if code in _FINAL and not (may_be_stored and code is E.POLICY_VIOLATION):
                self._sequences[place] += len(values) * (code is E.NONE)
                return code, Written(place, offset, values)
            may_be_stored |= code in (E.NETWORK_EXCEPTION, E.REQUEST_TIMED_OUT, E.NOT_LEADER_OR_FOLLOWER)
            await asyncio.sleep(random.uniform(0.05, 0.3))

    async def _send(self, place: Place, batch: bytearray) -> tuple[E, int]:
        topic = self._world.newest_image.topic_by_name(place[0])
        if topic is None or (leader := topic.partitions[place[1]].leader) < 0:
            return E.LEADER_NOT_AVAILABLE, -1
        row = ProducePartition(topic_id=topic.topic_id, partition=PartitionIndex(place[1]), records=memoryview(batch))
        try:
            [answer] = (await self._links.ask(leader, Produce(acks=-1, timeout_ms=1_000, partitions=(row,)))).partitions
        except RaftKafkaError:
            return E.NETWORK_EXCEPTION, -1
        return answer.error_code, answer.base_offset


def transactional(sites: Sites, world: World, random: Random, name: str) -> Client:
    history = sites.history.transactions if world is sites.target else TxnHistory()
    kind = Kind(random.random() < 0.5, random.choice([1, 2]))
    client = Client(world, history, random, name=name, label=name, kind=kind)
    client.keys = KEYS
    return client


async def _transact(client: Client, number: int, *, offset: bool = False) -> None:
    """Run one transaction, and begin a new epoch if the client cannot go on."""
    random = client.random
    client.partitions = len(places_of(client.world, LEDGER))
    try:
        await client.run(number, commits=random.random() < 0.65, writes=random.randint(1, 3), offset=offset)
    except FencedError, GaveUpError, AbortableError:
        client.producer = (-1, -1)
        await client.init()


# The source


async def produce(sites: Sites, producer: Idempotent, random: Random) -> None:
    while sites.open_topics:
        if places := places_of(sites.source, random.choice(sites.open_topics)):
            place = random.choice(places)
            with sites.using(place[0]):
                await producer.write(place)
        await asyncio.sleep(random.expovariate(12))


async def transact(sites: Sites, client: Client) -> None:
    for number in count():
        if LEDGER not in sites.open_topics:
            return
        with sites.using(LEDGER):
            await _transact(client, number, offset=client.random.random() < 0.4)
        await asyncio.sleep(client.random.uniform(0, 0.4))


async def abandon(sites: Sites, client: Client) -> None:
    """Leave a transaction open until it times out."""
    client.partitions = len(places_of(sites.source, LEDGER))
    with sites.using(LEDGER), contextlib.suppress(FencedError, GaveUpError, AbortableError):
        await client.init()
        await client.leave_open(0)
        sites.did("transactions left open")


async def commit(sites: Sites, random: Random) -> None:
    """Mostly commit the end of a log, which the target does not have yet. Kafka also accepts offsets beyond it."""
    async with admin_of(sites.source, random) as admin:
        while sites.open_topics:
            if places := places_of(sites.source, random.choice(sites.open_topics)):
                place, group = random.choice(places), random.choice(GROUPS)
                end = sites.source_end(place)
                offsets = {TopicPartition(*place): random.choices([end, random.randint(0, end), end + 5], [6, 3, 1])[0]}
                with sites.using(place[0]):
                    await insist(lambda: admin.alter_consumer_group_offsets(group, offsets))  # noqa: B023
            await asyncio.sleep(random.expovariate(4))


# The target


async def produce_here(sites: Sites, producer: Idempotent, random: Random, is_over: Callable[[], bool]) -> None:
    while not is_over():
        if places := places_of(sites.target):
            await write_here(sites, producer, random.choice(places))
        await asyncio.sleep(random.expovariate(5))


async def write_here(sites: Sites, producer: Idempotent, place: Place) -> E:
    code, written = await producer.write(place)
    if code is E.NONE:
        sites.history.written.append(written)
    elif code is E.POLICY_VIOLATION:
        sites.actions["writes refused"] += 1
    else:
        sites.history.refused.append(f"producer {producer.producer_id} gets {code.name} from {place}")
    return code


async def transact_here(sites: Sites, client: Client, is_over: Callable[[], bool]) -> None:
    """The last transaction begins after the promotion."""
    for number in count():
        is_last = is_over()
        if places_of(sites.target, LEDGER):
            await _transact(client, number)
        if is_last:
            return
        await sites.target.until(is_over, timeout_s=client.random.uniform(0.3, 1.5))
