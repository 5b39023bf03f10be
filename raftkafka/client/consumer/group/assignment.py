"""A group member's assigned partitions and how they change.

The join runs in the background, but the assignment changes only inside a poll or a `run`. At that point the application
has processed all earlier records of the partitions that go, so it is safe to commit offsets, revoke partitions and call
listeners. `attention` is set when the next poll has such work to do.

Invariant: the consumer returns records only from partitions that it owns, as far as it knows. An eager member owns no
partitions while it joins; a cooperative member keeps reading its own (KIP-429). With the consumer protocol, a
member also keeps the partitions that stay in its assignment (KIP-848).
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from math import inf
from random import Random
from uuid import UUID

from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.auto_commit import AutoCommit
from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.consumer.group.committer import Committer
from raftkafka.client.consumer.group.consumer_heartbeats import ConsumerHeartbeats
from raftkafka.client.consumer.group.coordinator import Coordinator
from raftkafka.client.consumer.group.heartbeats import Heartbeats
from raftkafka.client.consumer.group.listener import ConsumerRebalanceListener, tell
from raftkafka.client.consumer.group.member import Joined, Membership
from raftkafka.client.consumer.group.open_transactions import OpenTransactions, Reader
from raftkafka.client.consumer.group.settings import GroupSettings
from raftkafka.client.consumer.group.stand_in import Post, StandIn, has_sockets
from raftkafka.client.consumer.group.start_offsets import Starts
from raftkafka.client.consumer.group.topics import Interest
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.consumer_protocol import Subscription, decode_assignment, encode_subscription
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import NO_GENERATION, GenerationId, PartitionIndex

_log = logging.getLogger("raftkafka.client")


class Participation:
    def __init__(
        self,
        *,
        router: Router,
        fetcher: Fetcher,
        settings: GroupSettings,
        random: Random,
        outputs: Outputs,
        reader: Reader,
        client_rack: str = "",
        may_block: bool = False,
    ) -> None:
        """`may_block` adds a heartbeat thread, for applications that block the event loop. See also `Committer`."""
        self.attention = False
        self.last_poll = 0.0
        self.waiting = False
        """The application waits in a poll."""
        self.release: Callable[[Sequence[TopicPartition]], Awaitable[None]] | None = None
        """During a `run`: waits until no handler works on these partitions."""
        self._router = router
        self._fetcher = fetcher
        self._settings = settings
        self._rack = client_rack or None
        self._loop = asyncio.get_running_loop()
        self._coordinator = Coordinator(
            router=router,
            group_id=settings.group_id,
            backoff=settings.backoff,
            random=random,
            request_timeout_s=settings.request_timeout_s,
        )
        self._membership = Membership(coordinator=self._coordinator, settings=settings, changed=self._call)
        self._heartbeats = self._new_heartbeats(random)
        self._needs_stand_in = may_block and has_sockets(self._loop)
        self._stand_in: StandIn | None = None
        self._interest = Interest(
            router=router, fetcher=fetcher, settings=settings, random=random, changed=self._membership.ask_to_rejoin
        )
        self.commits = Commits(
            coordinator=self._coordinator, group_id=settings.group_id, membership=self._membership, outputs=outputs
        )
        self._auto = AutoCommit(commits=self.commits, settings=settings, on_due=self._call)
        self.committer = Committer(
            commits=self.commits,
            auto=self._auto,
            fetcher=fetcher,
            outputs=outputs,
            on_work=self._call,
            transactions=OpenTransactions(fetcher, outputs, reader, commits_itself=not settings.enable_auto_commit),
        )
        self._starts = Starts(fetcher=fetcher, commits=self.commits, timeout_s=settings.api_timeout_s)
        fetcher.resets.on_recreated = self._start_again
        self._listener = ConsumerRebalanceListener()
        self._subscribed = False
        self._held: list[TopicPartition] = []
        self._held_since: GenerationId = NO_GENERATION
        self._joining: asyncio.Task[Joined | None] | None = None
        self._joined: Joined | None = None
        self._busy = asyncio.Lock()
        self._busy_task: asyncio.Task[object] | None = None
        self._closed = False

    # Calls from the application

    @property
    def subscribed(self) -> bool:
        return self._subscribed

    @property
    def topics(self) -> tuple[str, ...]:
        """The subscribed topics; for a pattern, the known topics that match."""
        return self._interest.topics or ()

    def subscribe(self, what: tuple[str, ...] | re.Pattern[str], listener: ConsumerRebalanceListener | None) -> None:
        """Subscribe to a list of topics or to a pattern."""
        self._listener = listener or ConsumerRebalanceListener()
        self._subscribed = self.commits.members_only = True
        if isinstance(what, re.Pattern):
            self._interest.match(what)
        else:
            self._interest.select(what)

    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        """Assign manually, without joining. The group only stores committed offsets."""
        before = set(self._fetcher.states)
        self._fetcher.assign(partitions, positioned=True)
        self._auto.forget()
        self._starts.begin(each for each in self._fetcher.states if each not in before)
        self._auto.arm()

    def rejoin(self, reason: str) -> None:
        self._membership.ask_to_rejoin(reason)

    def _start_again(self, partitions: list[TopicPartition]) -> None:
        """A restore may have brought committed offsets along with the new topic."""
        self._auto.forget()
        self.committer.postponed.remove(partitions)
        self._starts.begin(partitions)

    # Within a poll

    async def attend(self) -> None:
        """Do pending group work before records are returned. Raises listeners' exceptions and ApiError."""
        async with self._in_turn():
            try:
                while self.attention and not self._closed:
                    self.attention = False
                    await self._step()
            except BaseException:
                self.attention = True  # the next poll resumes the interrupted work
                raise
            self.attention = self.attention or bool(self.committer.postponed)  # its records are not done yet

    async def _step(self) -> None:
        membership = self._membership
        self.committer.raise_loss()
        await self.committer.commit_postponed()
        if membership.lost:
            await self._give_up(self._held, lost=True)
            membership.lost = False
        if membership.fatal is not None:
            raise membership.fatal
        if self._auto.due:
            self._auto.in_background(self.committer.done(None if self._may_commit() else ()))
        if isinstance(self._heartbeats, ConsumerHeartbeats):
            await self._follow(self._heartbeats)
            return
        if self._joining is not None and self._joining.done():
            task, self._joining = self._joining, None
            membership.joining = False
            try:
                self._joined = task.result()  # re-raises the exception of a custom assignor
            finally:
                if self._joined is None:
                    membership.ask_to_rejoin("the last attempt to join failed")
        if self._joined is not None:
            await self._take_share(self._joined)
        if membership.rejoin_reason is not None and self._joining is None and self._interest.topics is not None:
            await self._begin_to_join(membership.rejoin_reason)

    async def _follow(self, heartbeats: ConsumerHeartbeats) -> None:
        """With the consumer protocol: send a new subscription, and take what the coordinator has assigned."""
        membership = self._membership
        if self._interest.topics is None:
            return
        if membership.rejoin_reason is not None:
            membership.rejoin_reason = None
            heartbeats.subscribe(self.topics)
            self._keep_session()
        # The assignment and the membership may change while a listener runs.
        while not membership.lost and membership.identity.generation >= 0:
            topics = set(self.topics)
            wanted = dict.fromkeys(each for each in heartbeats.assignment if each.topic in topics)
            if gone := [each for each in self._held if each not in wanted]:
                await self._give_up(gone)
            elif heartbeats.is_applied and len(wanted) == len(self._held):
                return
            else:
                new = sorted(wanted.keys() - self._held)
                self._hold(list(wanted))
                heartbeats.applied()
                self._starts.begin(new)
                await tell(self._listener.on_partitions_assigned, new)

    def _keep_session(self) -> None:
        self._heartbeats.start()
        if self._needs_stand_in and self._stand_in is None:
            self._stand_in = StandIn(
                settings=self._settings, post=self._post, interval_s=lambda: self._heartbeats.interval_s
            )
            self._stand_in.start()
        self._auto.arm()

    async def _begin_to_join(self, reason: str) -> None:
        topics = self.topics
        await self._give_up([each for each in self._held if each.topic not in topics or not self._settings.cooperative])
        self._membership.rejoin_reason = None
        self._membership.joining = True
        self._interest.leading.resign()
        self._keep_session()
        join = self._membership.join(self._protocols, self._interest.leading.assign, reason)
        self._joining = self._loop.create_task(join)
        self._joining.add_done_callback(lambda _: self._call())

    def _protocols(self) -> tuple[JoinGroupProtocol, ...]:
        owned = tuple((topic, PartitionIndex(number)) for topic, number in self._held)
        return tuple(
            JoinGroupProtocol(
                name=assignor.name,
                metadata=encode_subscription(
                    Subscription(
                        topics=self.topics,
                        user_data=assignor.user_data(),
                        owned_partitions=owned,
                        generation_id=self._held_since,
                        rack_id=self._rack,
                    )
                ),
            )
            for assignor in self._settings.assignors
        )

    async def _take_share(self, joined: Joined) -> None:
        if joined.generation != self._membership.identity.generation:
            self._joined = None  # the assignment was lost before it was applied
            return
        share = self._decoded(joined.assignment)
        wanted = [each for each in share if each.topic in self.topics]
        gone = [each for each in self._held if each not in set(wanted)]
        if gone:
            await self._give_up(gone)
            self._membership.ask_to_rejoin(f"gave up {len(gone)} partitions")
        elif len(wanted) < len(share):
            self._membership.ask_to_rejoin("the subscription has changed meanwhile")
        self._joined = None
        new = [each for each in wanted if each not in set(self._held)]
        self._hold(wanted)
        self._held_since = joined.generation
        for assignor in self._settings.assignors:
            if assignor.name == joined.protocol:
                assignor.assigned(wanted, joined.generation)
        self._starts.begin(new)
        _log.info("group %s: generation %d: %d partitions", self._settings.group_id, joined.generation, len(wanted))
        await tell(self._listener.on_partitions_assigned, new)

    def _decoded(self, assignment: bytes) -> list[TopicPartition]:
        """Raises ProtocolError, in which case the next poll rejoins the group."""
        if not assignment:
            return []  # the leader did not know of this member
        try:
            return [TopicPartition(*each) for each in decode_assignment(assignment).partitions]
        except ProtocolError:
            self._joined = None
            self._membership.ask_to_rejoin("the assignment cannot be decoded")
            raise

    async def _give_up(self, partitions: Sequence[TopicPartition], *, lost: bool = False) -> None:
        """Release partitions only after the listener returns, so that it can still commit their offsets."""
        if not partitions:
            return
        if self.release is not None:
            await self.release(partitions)
        if not lost:
            await self.committer.commit_postponed()
            await self._auto.now(self.committer.done(partitions))
        self.committer.postponed.remove(partitions)
        listener = self._listener
        try:
            await tell(listener.on_partitions_lost if lost else listener.on_partitions_revoked, list(partitions))
        finally:
            self._hold([each for each in self._held if each not in set(partitions)])

    def _hold(self, partitions: list[TopicPartition]) -> None:
        for gone in self._fetcher.states.keys() - set(partitions):
            self._fetcher.states[gone].is_revoked = True
        self._held = partitions
        self._auto.forget()
        self._fetcher.assign(partitions, positioned=True)

    def _may_commit(self) -> bool:
        return not self._subscribed or self._membership.identity.generation >= 0

    # Shutdown

    async def unsubscribe(self) -> None:
        """Auto-commit if enabled, call the listener, and leave the group."""
        async with self._in_turn():
            await self._leave("unsubscribed")
            self._subscribed = self.commits.members_only = False
            self._hold([])

    async def close(self, commit_limit_s: float) -> None:
        """Like `unsubscribe`, for good."""
        async with self._in_turn():
            if self._closed:
                return
            try:
                await self._leave("the consumer is closed", commit_limit_s)
            finally:
                self._closed = True
                await self._interest.stop()
                await self._starts.stop()

    async def _leave(self, reason: str, commit_limit_s: float = inf) -> None:
        await self._interest.drop()
        if self._joining is not None:
            self._joining.cancel()
            await asyncio.gather(self._joining, return_exceptions=True)
        await self._auto.stop()
        self._joining = self._joined = None
        self._membership.joining = False
        lost = self._membership.lost or self._membership.fatal is not None
        if not lost:
            await self.committer.commit_postponed(commit_limit_s)
            await self._auto.now(self.committer.done(), commit_limit_s)
        self.committer.postponed.clear()
        try:
            if self._held:
                listener, held = self._listener, list(self._held)
                await tell(listener.on_partitions_lost if lost else listener.on_partitions_revoked, held)
        finally:
            await self._heartbeats.stop()
            if self._stand_in is not None:
                self._stand_in.stop()
                self._stand_in = None
            await self._membership.leave(reason)
            self._membership.lost, self._membership.rejoin_reason = False, None
            self._held, self._held_since = [], NO_GENERATION

    # Wiring

    def _new_heartbeats(self, random: Random) -> Heartbeats:
        coordinator, membership, settings = self._coordinator, self._membership, self._settings
        if settings.is_classic:
            return Heartbeats(coordinator=coordinator, membership=membership, settings=settings, idle_s=self._idle_s)
        return ConsumerHeartbeats(
            router=self._router,
            coordinator=coordinator,
            membership=membership,
            settings=settings,
            idle_s=self._idle_s,
            assigned=self._call,
            member_id=UUID(int=random.getrandbits(128), version=4),
            rack=self._rack,
        )

    def _call(self) -> None:
        self.attention = True
        self._fetcher.arrived.set()

    def _idle_s(self) -> float:
        return 0.0 if self.waiting else self._loop.time() - self.last_poll

    def _post(self) -> Post | None:
        """Runs in the heartbeat thread. Reads only attributes that the loop replaces atomically."""
        membership, node = self._membership, self._coordinator.node
        address = None if node is None else self._router.address(node)
        if not membership.has_session or address is None:
            return None
        polled_at = None if self.waiting else self.last_poll
        return Post(identity=membership.identity, coordinator=address, polled_at=polled_at)

    @asynccontextmanager
    async def _in_turn(self) -> AsyncIterator[None]:
        """A reentrant lock: a listener may call back into the consumer."""
        task: asyncio.Task[object] | None = asyncio.current_task()
        if self._busy_task is task:
            yield
            return
        async with self._busy:
            self._busy_task = task
            waited, self.waiting = self.waiting, True
            try:
                yield
            finally:
                self._busy_task, self.waiting = None, waited
                self.last_poll = self._loop.time()
