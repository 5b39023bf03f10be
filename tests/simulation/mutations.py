"""Deliberate bugs that only tests enable, to prove that the simulator can find bugs.

Each is a mistake that real brokers have made, injected where it would occur in this code.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from raftkafka.adapters.peers import patient_timeout
from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.stall_allowance import StallAllowance
from raftkafka.broker.controller.heartbeats import Heartbeats
from raftkafka.broker.fetch import request as fetch_request
from raftkafka.broker.fetch.row_checks import RowChecks
from raftkafka.broker.logs.found_logs import FoundLogs
from raftkafka.broker.membership.registration import Registration
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.produce.commits import Commits
from raftkafka.broker.replication import progress
from raftkafka.broker.replication.fetcher import LeaderFetcher
from raftkafka.broker.replication.followed import Followed
from raftkafka.client.producer.batch import Failed, PartitionQueue
from raftkafka.client.producer.sender import Sender
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.groups.classic_groups import ClassicGroups
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.metadata import apply, election
from raftkafka.model.compiled import checksum
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.storage import batches
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.recovery import scan
from raftkafka.storage.replica import append_rules, follower
from raftkafka.storage.replica.leader import LeaderState
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.replica.sequences import Sequences
from raftkafka.storage.replica.waiters import FetchWaiters
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.ordinary import GROUP_EVERY, SCENARIO
from tests.support.simulated.disk import ProcessDisk


@contextlib.contextmanager
def _replaced(owner: Any, name: str, make: Callable[[Any], Any]) -> Iterator[None]:
    original = owner.__dict__[name] if isinstance(owner, type) else getattr(owner, name)
    setattr(owner, name, make(original))
    try:
        yield
    finally:
        setattr(owner, name, original)


async def _do_not_wait(self: Any) -> None:
    """Replaces a wait for the disk."""


def skip_the_fsync() -> Bug:
    """A sync returns without syncing."""

    async def sync(self: ProcessDisk, files: Any) -> None:
        self.check()

    return _replaced(ProcessDisk, "sync", lambda _: sync)


def acknowledge_before_the_sync() -> Bug:
    """Leaders and followers count written records as synced."""

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        def fetched(original: Any) -> Any:
            def on_replica_fetch(partition: Partition, node_id: Any, **given: Any) -> None:
                given["flushed_offset"] = given["fetch_offset"]
                original(partition, node_id, **given)

            return on_replica_fetch

        def written(original: Any) -> Any:
            def advance(state: Any) -> Any:
                counts_flushed, state.counts_flushed = state.counts_flushed, False
                try:
                    return original(state)
                finally:
                    state.counts_flushed = counts_flushed

            return advance

        def hasty(original: Any) -> Any:
            return lambda state, *given: original(state, *given) or append_rules.note_local_progress(state)

        with (
            _replaced(append_rules, "announce", hasty),
            _replaced(append_rules, "advance_watermark", written),
            _replaced(progress, "on_replica_fetch", fetched),
            _replaced(LeaderFetcher, "_synced", lambda _: _do_not_wait),
        ):
            yield

    return both()


def acknowledge_before_the_isr() -> Bug:
    """The leader commits a record without waiting for the ISR."""

    def note(self: LeaderState) -> None:
        self._state.replicated_offset, self._state.can_commit = 1 << 62, True

    return _replaced(LeaderState, "_note_replicated", lambda _: note)


def truncate_to_the_watermark() -> Bug:
    """A follower truncates to its high watermark on a leader change, as brokers did before KIP-101."""

    def make(original: Any) -> Any:
        def follow(self: Partition, state: Any) -> None:
            moved = state.leader_epoch != self.leader_epoch
            original(self, state)
            if moved and self.high_watermark < self.log.log_end_offset:
                self.log.truncation.truncate_to(self.high_watermark)
                self.truncated()

        return follow

    return _replaced(Partition, "follow", make)


def ignore_the_leader_epoch() -> Bug:
    """A leader answers requests of any epoch and never detects diverging logs."""

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        def blind(original: Any) -> Any:
            def check_leader(self: Any, current_leader_epoch: Any) -> Any:
                return original(self, -1)

            return check_leader

        with (
            _replaced(append_rules, "check_leader", blind),
            _replaced(fetch_request, "cut_for", lambda _: lambda partition, wanted, request: None),
        ):
            yield

    return both()


def forget_the_proposed_isr() -> Bug:
    """The leader treats a proposed ISR as committed and does not wait for a member that is about to leave."""

    def make(original: Any) -> Any:
        def choose(self: LeaderState) -> None:
            original(self)
            members = set(self.proposed_isr or self.isr)
            self._in_sync = tuple([each for node_id, each in self._followers.items() if node_id in members])
            self._note_replicated()

        return choose

    return _replaced(LeaderState, "_choose_in_sync", make)


def count_nobody_missing() -> Bug:
    """Commit although the ISR is smaller than min.insync.replicas."""

    def make(original: Any) -> Any:
        def choose(self: LeaderState) -> None:
            original(self)
            self._state.can_commit = True

        return choose

    return _replaced(LeaderState, "_choose_in_sync", make)


def elect_anybody() -> Bug:
    """The first live replica leads, whether it is in sync or not."""

    def make(original: Any) -> Any:
        def settled(partition: Any, rules: Any, active: Any, *, leader: Any, **given: Any) -> Any:
            choices = [each for each in partition.replicas if each in active]
            if leader != NO_NODE or not choices:
                return original(partition, rules, active, leader=leader, **given)
            return election._made(partition, isr=(choices[0],), elr=(), leader=choices[0])

        return settled

    return _replaced(election, "_settled", make)


def join_the_isr_at_once() -> Bug:
    """Every follower that fetches counts as in sync."""

    def belongs(self: LeaderState, node_id: Any, now: float, is_eligible: Any) -> bool:
        return node_id not in self._followers or is_eligible(node_id)

    return _replaced(LeaderState, "_belongs", lambda _: belongs)


def apply_twice() -> Bug:
    """Every fortieth command is applied once more."""

    def make(original: Any) -> Any:
        def apply(self: RaftCore, command: bytes) -> object:
            if self.applied_index % 40 == 0:
                original(self, command)
            return original(self, command)

        return apply

    return _replaced(RaftCore, "_SyncObj__doApplyCommand", make)


def serve_beyond_the_watermark() -> Bug:
    """Consumers read what is not committed."""

    def make(original: Any) -> Any:
        def tell(self: RowChecks, row: Any) -> int:
            if not self._is_follower and row.state.leader is not None:
                row.state.high_watermark = row.state.log_end_offset
            return original(self, row)

        return tell

    return _replaced(RowChecks, "tell", make)


def truncate_nothing() -> Bug:
    """A diverging follower does not truncate its log."""

    def cut(*, epochs: Any, log_end_offset: Any, diverging: Any) -> Any:
        return log_end_offset

    return _replaced(follower, "truncation_offset", lambda _: cut)


def believe_that_everything_is_committed() -> Bug:
    """A follower uses its log end as the high watermark, so its consumers see records that may be truncated."""

    def believe(self: Partition, leader_watermark: Any) -> None:
        self.appender.high_watermark = self.log.log_end_offset
        self.waiting_fetches.watermark_moved()

    return _replaced(Partition, "set_follower_watermark", lambda _: believe)


def lead_for_ever() -> Bug:
    """A leader keeps leading without contact to the controller, and its leader epoch stays 0."""

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        def stay(original: Any) -> Any:
            def lead(self: Partition, state: Any, **given: Any) -> None:
                original(self, state, **given)
                self.appender.leader_epoch = 0

            return lead

        with _replaced(Partition, "lead", stay), _replaced(Registration, "has_lease", lambda _: lambda self: True):
            yield

    return both()


def forget_what_was_fetched() -> Bug:
    """A follower reports its fetch offset as synced without waiting for the sync."""

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        def make(original: Any) -> Any:
            def position(self: Followed, partition: Partition) -> Any:
                asked = original(self, partition)
                return replace(asked, flushed_offset=asked.fetch_offset)

            return position

        with (
            _replaced(Followed, "_position", make),
            _replaced(LeaderFetcher, "_synced", lambda _: _do_not_wait),
        ):
            yield

    return both()


def forget_the_vote() -> Bug:
    """Raft without votedFor: a node votes for every candidate that asks in a term."""

    def make(original: Any) -> Any:
        def receive(self: RaftCore, node_id: Any, message: Any) -> None:
            self._SyncObj__votedForNodeId = None
            original(self, node_id, message)

        return receive

    return _replaced(RaftCore, "receive", make)


def believe_a_failed_sync() -> Bug:
    """After a failed sync, the node rereads and trusts cached pages that never reached the disk."""
    return _replaced(ProcessDisk, "drop_cached", lambda _: lambda self, path: None)


def count_a_stale_member() -> Bug:
    """A replica joins the ISR based on its previous incarnation, even if it has lost data since (see KIP-903)."""

    def make(original: Any) -> Any:
        def why_not(draft: Any, partition: Any, command: Any) -> Any:
            members = [replace(each, broker_epoch=draft.brokers[each.node_id].epoch) for each in command.isr or ()]
            return original(draft, partition, replace(command, isr=tuple(members)))

        return why_not

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        def fetched(original: Any) -> Any:
            def on_fetch(self: LeaderState, node_id: Any, **given: Any) -> bool:
                follower = self.follower(node_id)
                if follower is not None:
                    follower.broker_epoch = given["broker_epoch"]
                return original(self, node_id, **given)

            return on_fetch

        with (
            _replaced(apply, "_why_not_isr", make),
            _replaced(apply, "_what_is_left", lambda _: lambda known, command: lambda key: election.Log.INTACT),
            _replaced(LeaderState, "on_fetch", fetched),
        ):
            yield

    return both()


@contextlib.contextmanager
def serve_damaged_bytes() -> Iterator[None]:
    """Checksums are not verified, on reads or on writes."""

    class Anything(int):
        __hash__ = int.__hash__

        def __eq__(self, other: object) -> bool:
            return True

        def __ne__(self, other: object) -> bool:
            return False

    def make(_: Any) -> Any:
        return lambda *_: Anything()

    with _replaced(batches, "crc32c", make), _replaced(checksum, "crc32c", make):
        yield


@contextlib.contextmanager
def call_the_unknown_refused() -> Iterator[None]:
    """A producer reports a rejected retry as a failure, although the first request succeeded.

    Faults alone cause no permanent refusal, so this producer also gives up at a node that does not lead.
    """

    def may_pass(self: Failed) -> bool:
        code = getattr(self.error, "code", None)
        return code is None or (code.retriable and code is not ErrorCode.NOT_LEADER_OR_FOLLOWER)

    with (
        _replaced(Sender, "_verdict", lambda _: staticmethod(lambda batch, error: error)),
        _replaced(Failed, "may_pass", lambda _: property(may_pass)),
    ):
        yield


def let_waits_pile_up() -> Bug:
    """A notified waiter stays on the partition's list and is added again for the next notification."""

    class Again:
        def __init__(self, watcher: Any) -> None:
            self.watcher = watcher

        def news(self, *, urgent: bool) -> None:
            self.watcher.news(urgent=urgent)

    def join(self: FetchWaiters, watcher: Any, *, follower: bool) -> None:
        (self.followers if follower else self.consumers)[Again(watcher)] = None

    def tell_all(self: FetchWaiters) -> None:
        for watcher in [*self.followers, *self.consumers]:
            watcher.news(urgent=True)

    @contextlib.contextmanager
    def all_four() -> Iterator[None]:
        with (
            _replaced(FetchWaiters, "join", lambda _: join),
            _replaced(FetchWaiters, "leave", lambda _: lambda self, watcher: None),
            _replaced(FetchWaiters, "log_end_moved", lambda _: tell_all),
            _replaced(FetchWaiters, "watermark_moved", lambda _: tell_all),
        ):
            yield

    return all_four()


def accept_duplicates() -> Bug:
    """The leader does not check producer sequence numbers."""
    return _replaced(Sequences, "check_batch", lambda _: lambda self, *batch: None)


def forget_producers_at_fail_over() -> Bug:
    """A new leader forgets the producer state and treats every batch as new."""

    def make(original: Any) -> Any:
        def lead(self: Partition, state: Any, **given: Any) -> None:
            if self.leader is None:
                self.log.producers.clear(self.log.log_end_offset)
            original(self, state, **given)

        return lead

    return _replaced(Partition, "lead", make)


def forget_producers_at_a_restart() -> Bug:
    """A restarted node restores producer state from the snapshot only, not from its log."""

    def note(table: ProducerTable, batch: Any, buffer: Any) -> None:
        table.end = max(table.end, batch.last_offset + 1)

    return _replaced(scan, "note_batch", lambda _: note)


def answer_repetitions_at_once() -> Bug:
    """A duplicate of a batch in the leader's log is acknowledged as if it were committed."""

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        repeats: set[Appender] = set()

        def noting(original: Any) -> Any:
            def append_checked(self: Appender, *given: Any) -> Any:
                duplicate = original(self, *given)
                (repeats.discard if duplicate is None else repeats.add)(self)
                return duplicate

            return append_checked

        def hasty(original: Any) -> Any:
            def await_commit(self: Commits, state: Appender, row: object, end: int) -> None:
                if state not in repeats:
                    original(self, state, row, end)

            return await_commit

        with _replaced(Appender, "append_checked", noting), _replaced(Commits, "await_commit", hasty):
            yield

    return both()


def number_anew_at_every_try() -> Bug:
    """A producer assigns new sequence numbers on every retry."""

    def make(original: Any) -> Any:
        def put_back(self: PartitionQueue) -> Any:
            for flight in self.flights:
                for batch in flight.batches:
                    batch.numbers = None
            return original(self)

        return put_back

    return _replaced(PartitionQueue, "put_back", make)


def serve_groups_before_they_are_read() -> Bug:
    """A new coordinator reads what it knows to be committed, and does not wait for the rest of its log."""
    return _replaced(CoordinatorLog, "when_committed", lambda _: lambda self, settle: settle(ErrorCode.NONE))


def acknowledge_commits_before_they_are_replicated() -> Bug:
    """The coordinator acknowledges an offset commit before it is replicated."""

    def make(original: Any) -> Any:
        def append(self: CoordinatorLog, records: Any, settle: Any, **named: Any) -> None:
            refused: list[ErrorCode] = []
            original(self, records, refused.append, **named)
            settle(refused[0] if refused else ErrorCode.NONE)

        return append

    return _replaced(CoordinatorLog, "append", make)


def take_commits_of_any_generation() -> Bug:
    """The coordinator accepts commits from any client that knows the group's name."""
    return _replaced(ClassicMembership, "may_commit", lambda _: lambda self, *given, **named: ErrorCode.NONE)


def assign_before_it_is_stored() -> Bug:
    """Members receive an assignment before it is stored, so the next coordinator may not know it."""

    def make(original: Any) -> Any:
        def store(self: ClassicGroups, group: Any, store: Any) -> None:
            self._perform(group, group.membership.stored(store.purpose, ErrorCode.NONE, now=self._parts.now()))
            original(self, group, store)

        return store

    return _replaced(ClassicGroups, "_store", make)


def take_a_lost_log_for_a_new_one() -> Bug:
    """An empty log silently replaces a lost one, while the cluster still relies on the lost records."""
    return _replaced(FoundLogs, "admit_losses", lambda _: lambda self, image: False)


@contextlib.contextmanager
def take_slow_for_dead() -> Iterator[None]:
    """Timeouts do not back off, and a node counts its own stalls as the silence of its peers."""
    with (
        _replaced(StallAllowance, "slack_s", lambda _: lambda self, now: 0.0),
        _replaced(Allowances, "take_missed_s", lambda _: lambda self, now: 0.0),
        _replaced(patient_timeout, "LATE_S", lambda _: float("inf")),
    ):
        yield


def renew_leases_unconfirmed() -> Bug:
    """A controller answers heartbeats for as long as it believes that it leads."""
    return _replaced(Heartbeats, "_confirm_leadership", lambda _: lambda self, broker_id: _do_not_wait(self))


# A bug has its own faults if those that the seed chooses need up to hundreds of seeds.
HUNTS = Hunts(
    SCENARIO,
    skip_the_fsync,
    Hunt(acknowledge_before_the_sync, faults=("blackout", "slow_disks")),
    acknowledge_before_the_isr,
    truncate_to_the_watermark,
    ignore_the_leader_epoch,
    forget_the_proposed_isr,
    count_nobody_missing,
    elect_anybody,
    join_the_isr_at_once,
    apply_twice,
    serve_beyond_the_watermark,
    truncate_nothing,
    Hunt(believe_that_everything_is_committed, faults=("isolate", "power", "slow_disk")),
    lead_for_ever,
    Hunt(forget_what_was_fetched, faults=("blackout", "slow_disks")),
    Hunt(forget_the_vote, faults=("blackout", "slow_disks", "lag", "reset")),
    Hunt(believe_a_failed_sync, faults=("failing_sync", "blackout")),
    count_a_stale_member,
    Hunt(serve_damaged_bytes, faults=("bit_flip", "stop")),
    Hunt(call_the_unknown_refused, "I18", faults=("isolate", "reset", "pause")),
    let_waits_pile_up,
    accept_duplicates,
    forget_producers_at_fail_over,
    forget_producers_at_a_restart,
    number_anew_at_every_try,
    Hunt(answer_repetitions_at_once, faults=("isolate", "reset")),
    Hunt(serve_groups_before_they_are_read, faults=("kill", "stop", "slow_disks", "lag"), seed_step=GROUP_EVERY),
    Hunt(
        acknowledge_commits_before_they_are_replicated,
        faults=("isolate", "blackout", "slow_disks"),
        seed_step=GROUP_EVERY,
    ),
    Hunt(take_commits_of_any_generation, seed_step=GROUP_EVERY),
    Hunt(assign_before_it_is_stored, faults=("isolate", "blackout", "slow_disks"), seed_step=GROUP_EVERY),
    Hunt(take_a_lost_log_for_a_new_one, faults=("lost_log", "kill_several")),
    Hunt(take_slow_for_dead, faults=("starve",)),
    seeds_max=1_000,
    faults_s=20.0,
)
