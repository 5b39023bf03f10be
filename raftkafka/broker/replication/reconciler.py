"""Brings this node's partitions in line with the image: open, lead, follow, delete.

The image is the desired state; the replica table is the actual state. Open logs change role in the loop
iteration that applies the change, so failover is not delayed. Thousands of changes are handled in slices,
starting with the partitions that this node leads, because other nodes wait for them. Partitions that need disk work
(opening, deleting) are marked dirty for a single worker, so a burst of changes costs one pass per partition.
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict, deque
from collections.abc import Callable, Collection, Iterable
from itertools import chain
from typing import Protocol

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.fitness import is_damaged
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.fetcher import Fetchers
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.api.broker_lifecycle import OfflineReplica
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import CorruptionError, DiskFullError, ErrorCode, InvariantViolationError, StorageError
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import NO_NODE, NodeId, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.reconciler")

LOGS_AT_ONCE = 32
"""Logs that are opened or deleted concurrently. A step between two waits for the disk takes about 0.2 ms."""

ROLES_AT_ONCE = 64
"""A change of at most so many partitions takes effect before the listener returns."""

OFFLINE_MAX = 1_000
"""Maximum offline replicas reported in one heartbeat."""

RETRY_MIN_S = 0.5
RETRY_MAX_S = 30.0
"""The longest delay between attempts to open a log, for example on a full disk. The delay doubles with each attempt."""
RETRIES = Backoff(first_s=RETRY_MIN_S, max_s=RETRY_MAX_S)


class OpensPartitions(Protocol):
    """Where logs live, as the reconciler sees it."""

    def holds(self, key: TopicIdPartition) -> bool: ...

    def check_arrivals(self, image: Image) -> None: ...

    async def open(self, key: TopicIdPartition, topic: Topic) -> Partition: ...

    def configure(self, partition: Partition, topic: Topic) -> None: ...

    async def delete(self, partition: Partition) -> None: ...

    async def set_aside(self, key: TopicIdPartition, state: PartitionState) -> None: ...

    async def delete_strays(self, image: Image) -> None: ...

    def image_is_current(self, image: Image) -> None: ...


class Reconciler:
    """Subscribes to the metadata store; idle until `start`."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        store: MetadataStore,
        replicas: ReplicaTable,
        logs: OpensPartitions,
        fetchers: Fetchers,
        live: LiveSettings,
        role_changed: Callable[[Partition], None] = lambda _: None,
    ) -> None:
        self._node_id = node_id
        self._store = store
        self._replicas = replicas
        self._logs = logs
        self._fetchers = fetchers
        self._live = live
        self._log_settings = live.log
        self._role_changed = role_changed
        self._changed: set[TopicIdPartition] = set()
        """Partitions whose role or configs still have to be updated."""
        self._batches: deque[Collection[TopicIdPartition]] = deque()
        """The same partitions, in the order of the changes."""
        self._roles: asyncio.Task[None] | None = None
        self._dirty: OrderedDict[TopicIdPartition, None] = OrderedDict()
        """Partitions whose log is to be opened or deleted, in order."""
        self._work = asyncio.Event()
        self._progress = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._strays_wanted = False
        self._told = 0
        """Where the next report of offline replicas resumes, if they do not fit in one."""
        self._may_lead = False
        self._uncreated: set[TopicIdPartition] = set()
        """Replicas without a log, which may be created only once the image is current."""
        self.failed: dict[TopicIdPartition, CorruptionError | StorageError] = {}
        """Partitions that cannot be opened, and why; they are tried again at the next change, and after a pause."""
        self._problem_keys: dict[TopicIdPartition, ProblemKey] = {}
        """Their entries in the node's table of problems. The image no longer has the name of a deleted topic."""
        store.subscribe(self._on_change)

    def start(self) -> None:
        """Start reconciling all partitions assigned to this node."""
        self._task = background.start(TaskKind.RECONCILER, self._run)
        for key, state in self._store.image.partitions():
            if self._node_id in state.replicas:
                self._dirty[key] = None
        self._work.set()

    def image_is_current(self) -> None:
        """Called once this node has applied its current registration. From then on, leaderships in the image belong to
        this incarnation, and unlisted logs belong to deleted topics or removed replicas.
        """
        self._strays_wanted = True
        if not self._may_lead:
            self._may_lead = True
            self._logs.image_is_current(self._store.image)
            # Any other replica of this node is still dirty, and gets its role when its log is open.
            uncreated, self._uncreated = self._uncreated, set()
            self._update([*self._replicas.keys(), *uncreated, *self.failed])
        self._work.set()

    def offline(self) -> tuple[OfflineReplica, ...]:
        """Up to OFFLINE_MAX replicas to report as offline. If there are more, reports rotate through those that the
        controller still relies on.
        """
        lost = [*self._replicas.lost(), *self.failed]
        if self._replicas.has_hung_disk:
            # One worker opens the logs of all directories, and it may be waiting for that disk.
            lost = list(dict.fromkeys([*lost, *filter(self._shares_isr, self._dirty)]))
        if len(lost) > OFFLINE_MAX:
            counted = [key for key in lost if self._is_counted_on(key)]
            start = self._told % max(1, len(counted))
            self._told = start + OFFLINE_MAX
            lost = [*counted[start:], *counted[:start]][:OFFLINE_MAX]
        return tuple(
            [
                OfflineReplica(topic_id=key.topic_id, partition=key.partition, damaged=self._is_damaged(key))
                for key in lost
            ]
        )

    def _shares_isr(self, key: TopicIdPartition) -> bool:
        state = self._store.image.partition(key)
        return state is not None and self._node_id in state.isr and len(state.isr) > 1

    def _is_damaged(self, key: TopicIdPartition) -> bool:
        held = self._replicas.get(key)
        return isinstance(self.failed.get(key), CorruptionError) if held is None else is_damaged(held)

    def _is_counted_on(self, key: TopicIdPartition) -> bool:
        state, own = self._store.image.partition(key), self._node_id
        return state is not None and (own in state.isr or (own in state.elr and self._is_damaged(key)))

    @property
    def is_current(self) -> bool:
        """True once this start's registration has been applied here."""
        return self._may_lead

    def is_pending(self, key: TopicIdPartition) -> bool:
        """Whether the role or the log of this partition does not match the image yet."""
        return key in self._dirty or key in self._changed

    async def wait_for(self, keys: Iterable[TopicIdPartition]) -> None:
        """Wait until each of these partitions matches the image, or has failed to open."""
        for key in keys:
            while self.is_pending(key):
                self._progress.clear()
                await self._progress.wait()

    async def stop(self) -> None:
        self._changed.clear()
        tasks = [task for task in (self._roles, self._task) if task is not None]
        self._task = None
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    def _on_change(self, image: Image, changes: Changes) -> None:
        if self._task is None:
            return
        self._update(changes.partitions)
        if self._log_settings is not self._live.log:
            self._log_settings = self._live.log
            self._update(self._replicas.keys())
        elif changes.configs:
            topics = [image.topics[each] for each in changes.configs if each in image.topics]
            self._update(
                [TopicIdPartition(topic.topic_id, each.index) for topic in topics for each in topic.partitions]
            )

    def _update(self, keys: Collection[TopicIdPartition]) -> None:
        """Give these partitions the roles and configs of the image: a few at once, many in slices."""
        if not keys:
            return
        _log.debug("%d partitions changed", len(keys))
        self._changed.update(keys)
        if self._roles is None and len(keys) <= ROLES_AT_ONCE:
            for key in sorted(keys, key=lambda each: (self._rank(each), each)):
                self._update_one(key)
            return
        self._batches.append(keys)
        if self._roles is None:
            self._roles = background.start(TaskKind.ROLE_CHANGES, self._take_roles)

    async def _take_roles(self) -> None:
        try:
            while self._batches:
                await in_reserved_slices(self._update_batches)
        finally:
            self._roles = None

    def _update_batches(self) -> None:
        while self._batches:
            groups: dict[tuple[int, TopicId], list[TopicIdPartition]] = {}
            for key in sliced(self._batches.popleft()):
                groups.setdefault((self._rank(key), key.topic_id), []).append(key)
            for key in sliced(chain.from_iterable(sorted(groups[each]) for each in sorted(groups))):
                self._update_one(key)
            runner.progressed()

    def _rank(self, key: TopicIdPartition) -> int:
        """Deletions come first, because a recreated topic needs the directory of the old one."""
        state = self._store.image.partition(key)
        if state is None:
            return 0
        return 1 if state.leader == self._node_id else 2

    def _update_one(self, key: TopicIdPartition) -> None:
        if key not in self._changed:
            return  # an earlier batch has already applied the latest image
        self._changed.remove(key)
        if not self._reconcile_open(self._store.image, key):
            self._dirty[key] = None
            self._work.set()
        self._progress.set()

    def _reconcile_open(self, image: Image, key: TopicIdPartition) -> bool:
        """True when nothing is left to do; False when the worker has to open or delete a log."""
        try:
            return self._match_image(image, key)
        except Exception as error:  # noqa: BLE001 - a replica in an unknown role must not serve, but the others may
            partition = self._replicas.get(key)
            problem = background.report(TaskKind.REPLICA_ROLE, error, of=partition)
        state = image.partition(key)
        if partition is not None:
            self._fetchers.forget(key)
            partition.take_offline(StorageError(problem))
            with background.contained(TaskKind.REPLICA_ROLE, of=partition):
                self._role_changed(partition)
        return state is not None and (self._node_id in state.replicas or not self._may_lead)

    def _match_image(self, image: Image, key: TopicIdPartition) -> bool:
        state = image.partition(key)
        partition = self._replicas.get(key)
        if partition is not None and (state is None or self._node_id not in state.replicas):
            self._retire(partition)
        if state is None:
            return partition is None and key not in self.failed
        if self._node_id not in state.replicas:
            # Keep the log until the image is current. The replica may since have been assigned here again and hold
            # acknowledged records.
            return (partition is None and key not in self.failed) or not self._may_lead
        if partition is None or key in self._dirty or self._is_to_be_rebuilt(partition.offline, state):
            return False
        topic = image.topics[key.topic_id]
        # Apply configs before roles: a leader needs the new minimum before it adopts a smaller ISR.
        self._logs.configure(partition, topic)
        partition.set_mirror(topic.mirror)
        if partition.min_insync_replicas != (min_insync := self._min_insync(topic)):
            partition.set_min_insync_replicas(min_insync)
        self._take_role(partition, state)
        self._role_changed(partition)
        return True

    def _retire(self, partition: Partition) -> None:
        """Stop serving a replica at once. Its log may wait for the worker for long."""
        key = partition.topic_partition
        is_deleted = self._store.image.partition(key) is None
        self._fetchers.forget(key)
        partition.leave(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if is_deleted else ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self._role_changed(partition)

    def _take_role(self, partition: Partition, state: PartitionState) -> None:
        key = partition.topic_partition
        if partition.offline is not None:
            self._fetchers.forget(key)
            return
        try:
            if self._may_lead and self._node_id in state.isr:
                _settle_doubt(partition, state)
            if state.leader == self._node_id:
                self._fetchers.forget(key)
                if not self._may_lead:
                    # A stale image may name this broker as the leader of an epoch whose records its disk has since
                    # lost. Followers in that epoch would truncate to match it (I1).
                    return
                partition.lead(state, min_insync_replicas=partition.min_insync_replicas)
                return
            moved = (partition.leader_id, partition.leader_epoch) != (state.leader, state.leader_epoch)
            partition.follow(state)
        except (CorruptionError, StorageError, InvariantViolationError) as error:
            self._fetchers.forget(key)
            partition.take_offline(StorageError(str(error)) if isinstance(error, InvariantViolationError) else error)
            return
        if state.leader == NO_NODE:
            self._fetchers.forget(key)
        elif moved:
            self._fetchers.follow(partition, state.leader)

    def _min_insync(self, topic: Topic) -> int:
        configured = topic.configs.get("min.insync.replicas")
        return int(configured) if configured is not None else self._live.log.min_insync_replicas

    # Disk work

    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        retries = 0
        retry_at: float | None = None
        has_strays_left = False
        while True:
            if not self.failed and not has_strays_left:
                retries = 0
                retry_at = None
            elif retry_at is None:
                retry_at = loop.time() + RETRIES.delay_s(retries + 1)
            try:
                async with asyncio.timeout_at(retry_at):
                    await runner.idle(self._work.wait())
            except TimeoutError:
                # Retry periodically: no event signals that a full disk has space again.
                self._dirty.update(dict.fromkeys(self.failed))
                self._strays_wanted = self._may_lead
                retries += 1
                retry_at = None
            self._work.clear()
            while self._dirty:
                # Logs that are opened at the same time share the device's commits, which take most of the time.
                await asyncio.gather(*map(self._reconcile, self._next_to_do()))
                self._progress.set()
            if self._strays_wanted:
                self._strays_wanted, has_strays_left = False, True
                with background.contained(TaskKind.REPLICA_LOG):
                    await self._logs.delete_strays(self._store.image)
                    has_strays_left = False

    def _next_to_do(self) -> list[TopicIdPartition]:
        """The next run of dirty partitions that all need their logs opened, or all need them deleted."""
        keys: list[TopicIdPartition] = []
        first = (False, False)
        for key in self._dirty:
            state = self._store.image.partition(key)
            wanted = state is not None and self._node_id in state.replicas
            change = wanted, self._replicas.get(key) is not None
            if keys and change != first:
                break
            keys.append(key)
            first = change
            if change == (True, True) or len(keys) == LOGS_AT_ONCE:
                break
        return keys

    async def _reconcile(self, key: TopicIdPartition) -> None:
        image = self._store.image
        state = image.partition(key)
        partition = self._replicas.get(key)
        name = _name_of(key, image, partition)
        try:
            if state is None or self._node_id not in state.replicas:
                if partition is not None and (state is None or self._may_lead):
                    await self._delete(partition)
                elif key in self.failed and self._may_lead:
                    # Clean up the remains of a log that could not be created.
                    self._strays_wanted = True
            else:
                if self._is_to_be_rebuilt(self.failed.get(key) if partition is None else partition.offline, state):
                    await self._set_aside(key, state)
                    partition = None
                if partition is None and (self._logs.holds(key) or self._may_create(state)):
                    self._logs.check_arrivals(image)
                    self._replicas.add(await self._logs.open(key, image.topics[key.topic_id]))
            self._end_failure(key)
        except (CorruptionError, StorageError) as error:
            self._note_failure(key, name, error)
        except Exception as error:  # noqa: BLE001 - the other logs are not affected
            self.failed[key] = StorageError(background.report(TaskKind.REPLICA_LOG, error, of=name))
        runner.progressed()
        # The image may have changed during the disk work, so apply the latest role and configs. A log that must now be
        # deleted stays first in the queue, because the next topic of its name needs its directory.
        del self._dirty[key]
        newest = self._store.image.partition(key)
        waits = newest is not None and self._replicas.get(key) is None and not self._may_create(newest)
        if waits and not self._may_lead:
            self._uncreated.add(key)
        if key not in self.failed and not waits and not self._reconcile_open(self._store.image, key):
            self._dirty[key] = None
            self._dirty.move_to_end(key, last=False)

    def _note_failure(self, key: TopicIdPartition, name: str, error: CorruptionError | StorageError) -> None:
        self.failed[key] = error
        problem_key = self._problem_keys.setdefault(key, ProblemKey(TaskKind.REPLICA_LOG, name))
        # A full disk has its own line in the log, and retention may free it soon.
        grace_s = runner.GRACE_S if isinstance(error, DiskFullError) else 0.0
        node_problems().note(problem_key, runner.cause_of(error), grace_s=grace_s)

    def _end_failure(self, key: TopicIdPartition) -> None:
        self.failed.pop(key, None)
        if key in self._problem_keys:
            node_problems().solve(self._problem_keys.pop(key))

    def _may_create(self, state: PartitionState) -> bool:
        """Whether this broker may create an empty log for a replica that has none.

        The controller must know of a loss first, or the next start would mistake the empty log for the lost one.
        Creation also waits while the lost log may be the last complete copy: its disk may return, and otherwise an
        operator must decide (I1).
        """
        return self._may_lead and not (state.leader == NO_NODE and self._node_id in state.emptied)

    def _is_to_be_rebuilt(self, error: Exception | None, state: PartitionState) -> bool:
        """Whether to replace a damaged log with a copy from the leader (I15). The replica must no longer be eligible,
        or the empty replacement could be elected (I4). The image must be current, because this replica may since have
        become the last eligible one.
        """
        return (
            self._may_lead
            and isinstance(error, CorruptionError)
            and self._node_id not in (*state.isr, *state.elr)
            and state.leader not in (NO_NODE, self._node_id)
        )

    async def _set_aside(self, key: TopicIdPartition, state: PartitionState) -> None:
        self._fetchers.forget(key)
        if (partition := self._replicas.remove(key)) is not None:
            self._role_changed(partition)
        if self._logs.holds(key):
            await self._logs.set_aside(key, state)

    async def _delete(self, partition: Partition) -> None:
        self._replicas.remove(partition.topic_partition)
        self._retire(partition)
        await self._logs.delete(partition)


def _name_of(key: TopicIdPartition, image: Image, partition: Partition | None) -> str:
    """The partition's name for the operator. Only an open replica still knows the name of a deleted topic."""
    if partition is not None:
        return str(partition)
    topic = image.topics.get(key.topic_id)
    if topic is None:
        return str(key)
    return f"{topic.name}-{key.partition}"


def _settle_doubt(partition: Partition, state: PartitionState) -> None:
    """A log that may lack records has left the ISR with its registration, and is now in it again.

    Raises:
        CorruptionError: no leader has confirmed it. It was elected because no other replica is eligible.
    """
    if doubt := partition.log.saved.doubt:
        if len(state.isr) == 1:
            remedy = shell_command("rk log repair", partition.space.directory)
            raise CorruptionError(
                f"its last records may be missing: {doubt}. To accept that, stop the node and run {remedy}"
            )
        partition.log.saved.confirm()
