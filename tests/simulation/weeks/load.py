"""The applications' work between two moves of the calendar."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.model.errors import ErrorCode
from tests.simulation.weeks.calendar import DAY_MS
from tests.simulation.weeks.clients import Producer, Transactor, commit_offset
from tests.simulation.weeks.model import ACCOUNTS, ARCHIVE, EVENTS, SCRATCH
from tests.simulation.weeks.site import Site
from tests.simulation.weeks.worker import work_off

GROUPS: Final = ("billing", "copier", "report")
BULK_BYTES: Final = 4_000
"""A value that is replaced at once. It makes a log dirty enough for the default `min.cleanable.dirty.ratio`."""


class Load:
    """Most keys change often. A *rare* key is written once, and later perhaps deleted, so no newer value covers a fault."""

    def __init__(self, site: Site) -> None:
        self._site, self._random = site, site.new_random()
        self._plain = Producer(site)
        self._regulars = [Transactor(site, f"till-{version}", version) for version in (0, 2)]
        self._open: Transactor | None = None

    def _key(self) -> bytes:
        return b"key-%d" % self._random.randrange(4)

    def _new_rare_key(self) -> bytes:
        return b"rare-%d" % next(self._site.numbers)

    def _rare_key(self) -> bytes:
        keys = [each for each in self._site.model.last_values() if each.startswith(b"rare")]
        return self._random.choice(keys) if keys else self._new_rare_key()

    async def _new_producer(self) -> Producer:
        producer = Producer(self._site)
        await producer.init()
        return producer

    async def _new_transactor(self, version: int) -> Transactor:
        transactor = Transactor(self._site, f"job-{next(self._site.numbers):06}", version)
        await transactor.init()
        return transactor

    # Transactions

    async def begin(self) -> None:
        """Open a transaction. An application that has been idle for a day starts again."""
        site, random = self._site, self._random
        if random.random() < 0.4:
            transactor = await self._new_transactor(random.choice([0, 2]))
        else:
            transactor = random.choice(self._regulars)
            if site.calendar.now_ms() - transactor.used_ms >= DAY_MS:
                await transactor.init()
        self._open = transactor
        await transactor.write(ACCOUNTS, random.choice([self._key, self._new_rare_key, self._new_rare_key])())
        if random.random() < 0.3:
            await transactor.write(ACCOUNTS, self._rare_key(), deletes=True)
        if random.random() < 0.4:
            await transactor.write(random.choice([EVENTS, ARCHIVE, SCRATCH]), self._key())
        if random.random() < 0.7:
            await transactor.send_offset("copier", random.choice([ACCOUNTS, EVENTS, SCRATCH]))

    async def end(self, *, may_abandon: bool = False) -> None:
        transactor, self._open = self._open, None
        if transactor is None:
            return
        if may_abandon and self._random.random() < 0.25:
            transactor.abandon()
            return
        await transactor.end(commits=self._random.random() < 0.5)
        if self._random.random() < 0.5:  # A producer's last marker is a special case for the cleaner.
            await transactor.write(ACCOUNTS, self._key())
            await transactor.end(commits=True)

    # Steps

    async def vary(self) -> None:
        """A random selection of work. It may run during a departure."""
        random = self._random
        tasks: list[Callable[[], Awaitable[None]]] = [self._transact, self._visit, self._delete_key, self._commit]
        for task in random.choices(tasks, k=random.randint(1, 4)):
            await task()
        if random.random() < 0.8:
            await self._add_bulk()

    async def _transact(self) -> None:
        if self._open is None:
            await self.begin()
            await self.end()

    async def _visit(self) -> None:
        producer = await self._new_producer()
        await producer.write(ACCOUNTS, self._random.choice([self._key, self._new_rare_key])())
        await producer.write(self._random.choice([EVENTS, ARCHIVE, SCRATCH]), self._key())

    async def _delete_key(self) -> None:
        await self._plain.write(ACCOUNTS, self._rare_key(), deletes=True)

    async def _commit(self) -> None:
        group, topic = self._random.choice(["billing", "report"]), self._random.choice([EVENTS, SCRATCH])
        await commit_offset(self._site, group, topic)

    async def _add_bulk(self) -> None:
        for padding in (BULK_BYTES, 0):
            await self._plain.write(ACCOUNTS, b"bulk", padding=padding)
            await commit_offset(self._site, "billing", ACCOUNTS, padding=padding)

    async def share(self) -> None:
        await work_off(self._site, self._random.choice([EVENTS, SCRATCH]))

    async def use_scratch(self) -> None:
        """Give the topic a record, and offsets of a consumer group and of the share group."""
        await (await self._new_producer()).write(SCRATCH, self._key())
        await commit_offset(self._site, "report", SCRATCH)
        await work_off(self._site, SCRATCH)

    async def recreate(self) -> None:
        site, model = self._site, self._site.model
        await site.until_controlled()
        gone = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        await site.administer(f"deleting {SCRATCH}", lambda admin: admin.delete_topics([SCRATCH]), gone)
        await site.create(SCRATCH)
        model.outdated_offsets |= {kept.value for key, kept in model.offsets.items() if key[1] == SCRATCH}
        model.forget_topic(SCRATCH)
        if self._open is not None:
            self._open.forget_topic(SCRATCH)
        site.did("topics created again")

    async def repeat_week(self, week: int) -> None:
        """The same work in every week, by new producers. Each week's key replaces that of the week before."""
        producer = await self._new_producer()
        for topic in (ACCOUNTS, EVENTS, ARCHIVE):
            await producer.write(topic, b"key-0")
        for version, commits in ((0, True), (2, False)):
            transactor = await self._new_transactor(version)
            await transactor.write(ACCOUNTS, b"week-%02d" % week)
            await transactor.send_offset("copier", ACCOUNTS)
            await transactor.end(commits=commits)
        await self._plain.write(ACCOUNTS, b"week-%02d" % (week - 1), deletes=True)
        await self._add_bulk()
        await work_off(self._site, EVENTS)
