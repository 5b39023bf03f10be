"""A share-partition's state on its way from the leader, over a lossy link, into a compacted log and back."""

from __future__ import annotations

from collections import Counter
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.records import encode
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.groups.share.records import Kind
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.losses import Losses
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.coordinators.shares.stored import StoredDeliveries
from raftkafka.model.api.share_state import NO_BASE, ShareStateResult
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.storage.replica.epochs import EpochHistory
from tests.support.example_counts import examples
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE, RETURN, Queue

TOPIC = b"t" * 16
NOW = Now(loop_s=0, wall_ms=0)
LIMITS = GroupLimits(min_session_timeout_ms=1, max_session_timeout_ms=9, initial_rebalance_delay_ms=0, max_size=9)
TIMED_OUT = ShareStateResult(error_code=ErrorCode.COORDINATOR_NOT_AVAILABLE)


class Coordinator:
    """`log` has the keys and values that it has written."""

    def __init__(self) -> None:
        self.log: list[tuple[bytes, bytes | None]] = []
        self.group, self._claims = ShareMembership("g"), count()
        self.group.raise_epoch("it is new", NOW)
        self.group.states.know(TOPIC, 1)

    @property
    def state(self):
        return self.group.states.get(TOPIC, 0)

    def exchange(self, row) -> ShareStateResult:
        result = self.group.states.exchange(row, lambda: f"claim {next(self._claims)}", b"")
        self.write()
        return result

    def write(self, *records) -> None:
        self.log += map(encode, [*self.group.take_records(), *records])

    def keys(self) -> Counter[Kind]:
        return Counter(Kind(int.from_bytes(key[:2])) for key, value in dict(self.log).items() if value is not None)

    def compact(self, random: Random) -> None:
        """Remove any of the records that a later one replaces. A tombstone goes only with all earlier records."""
        last = {key: at for at, (key, _) in enumerate(self.log)}
        self.log = [each for at, each in enumerate(self.log) if last[each[0]] == at or random.random() < 0.3]
        counts = Counter(key for key, _ in self.log)
        self.log = [(key, value) for key, value in self.log if value is not None or counts[key] > 1]

    def reload(self) -> None:
        loading = LoadedGroups(LIMITS, lambda _: 1, lambda _: 1)
        for each in self.log:
            loading.feed(*each)
        self.group = loading.groups(NOW).get("g").membership
        assert not loading.unreadable
        self.write(*loading.leftovers)


class Leader(Queue):
    """Its stored state has it in place of the partition and the link."""

    topic_partition, leader, leader_epoch = TopicIdPartition(TOPIC, 0), True, 1
    log = SimpleNamespace(log_end_offset=0, epochs=SimpleNamespace(end_offset_for=lambda *_: (-1, -1)))
    remote = None

    def __init__(self, coordinator: Coordinator, **configs) -> None:
        usual = {"partition_max_record_locks": 10_000, "retry_backoff_ms": 60_000, "dead_letter_topic": "letters"}
        super().__init__(end=10**9, **usual | configs)
        self.coordinator, self.rows = coordinator, []
        self.load()

    def send(self, _) -> None:
        """The test takes the rows itself."""

    def load(self) -> None:
        self.state = StoredDeliveries("g", self, self, Counter(), lambda: None)
        self.store()
        if self.state.deliveries is None:
            self.state.begin_at(0)
        self.deliveries = self.state.deliveries

    def next_row(self):
        self.state.sync()
        self.rows.append(self.state.next_row())
        return self.rows[-1]

    def store(self) -> ErrorCode:
        result = self.coordinator.exchange(row := self.next_row())
        self.state.on_result(row, result)
        return result.error_code

    def whole(self) -> bytes:
        deliveries = self.deliveries
        return snapshot.encode(deliveries.next_offset, deliveries.spans, self.leader_epoch, deliveries.losses)

    def scatter(self, retries: int) -> None:
        """Every other record waits for its retry."""
        for _ in range(retries):
            [(first, last, _)] = self.fetch("m", 2)
            assert self.ack("m", (first, last, RELEASE, ACCEPT)) is ErrorCode.NONE
        self.store()

    def run_job(self) -> None:
        [(offset, _, _)] = self.fetch("m", 1)
        assert self.ack("m", (offset, offset, ACCEPT)) is ErrorCode.NONE
        assert self.store() is ErrorCode.NONE

    def work(self, random: Random) -> None:
        deliveries, step = self.deliveries, random.random()
        held = [each for each in deliveries.spans if each.state is State.ACQUIRED]
        if step < 0.35:
            self.fetch(f"m{random.randrange(20)}", random.choice([1, 1, 5]))
        elif step < 0.8 and held:
            span = random.choice(held)
            first = random.randint(span.first, span.last)
            kind = random.choice([ACCEPT, ACCEPT, RELEASE, REJECT, RETURN])
            assert self.ack(span.holder, (first, random.randint(first, span.last), kind)) is ErrorCode.NONE
        elif step < 0.85:
            self.crash(f"m{random.randrange(20)}")
        elif step < 0.9:
            self.wait(random.choice([1, 1, 1, 40]))
        elif step < 0.95:
            deliveries.skip(range(first := random.randint(0, deliveries.next_offset), first + 3))
        elif failed := deliveries.failed():
            deliveries.archive(failed[0].first, failed[0].first)
        else:
            deliveries.losses = Losses(deliveries.losses.given_up + 1, 2, 3)


@pytest.mark.long
@settings(max_examples=examples(150), deadline=None)
@given(st.integers(0, 1 << 32))
def test_the_stored_state_is_always_one_that_the_leader_had_and_a_confirmed_one_is_the_newest(seed):
    random, coordinator = Random(seed), Coordinator()
    leader, delayed, has_lost_records = Leader(coordinator), [], False
    leader.scatter(random.choice([10, 40, 80]))
    sent = {(coordinator.state.claim, coordinator.state.number): leader.whole()}
    for _ in range(100):
        for _ in range(random.choice([0, 1, 1, 3, 8])):
            leader.work(random)
        leader.state.demand_write()
        row, fate = leader.next_row(), random.random()
        sent[row.claim, row.number] = leader.whole()
        if fate < 0.1:
            delayed.append(row)
            result = TIMED_OUT
        else:
            result = coordinator.exchange(row)
            assert result.error_code is ErrorCode.NONE or has_lost_records
            if result.error_code is ErrorCode.NONE:
                assert coordinator.state.snapshot == leader.whole()
                has_lost_records = False
        leader.state.on_result(row, TIMED_OUT if fate > 0.95 else result)

        event, before = random.random(), coordinator.state
        if event < 0.1 and delayed:
            coordinator.exchange(random.choice(delayed))
        elif event < 0.2:
            coordinator.compact(random)
        elif event < 0.3:
            coordinator.reload()
            assert coordinator.state == before
        elif event < 0.33:
            # An unclean election: the new coordinator has only the beginning of the log.
            del coordinator.log[max(2, len(coordinator.log) - random.randrange(8)) :]
            coordinator.reload()
            has_lost_records = True
        if (state := coordinator.state) is not None and state.number:
            assert state.snapshot == sent[state.claim, state.number]
        if event > 0.97 or leader.state.error:
            leader.load()
    coordinator.group.states.forget(TOPIC)
    coordinator.write()
    assert coordinator.keys() == {Kind.EPOCH: 1}


def cost_of_a_job(retries: int, jobs: int) -> tuple[float, float]:
    """The bytes that the leader sends, and those in the log."""
    leader = Leader(coordinator := Coordinator())
    leader.scatter(retries)
    del leader.rows[:], coordinator.log[:]
    for _ in range(jobs):
        leader.run_job()
    logged = sum(len(key) + len(value or b"") + 70 for key, value in coordinator.log)
    return sum(len(each.snapshot) for each in leader.rows) / jobs, logged / jobs


@pytest.mark.parametrize("retries", [17, 300, pytest.param(9_999, marks=pytest.mark.long)])
def test_waiting_retries_do_not_raise_the_cost_of_a_job(retries):
    (usual_sent, usual_logged), (sent, logged) = cost_of_a_job(0, 10), cost_of_a_job(retries, retries)
    assert sent == usual_sent + 15
    assert logged < 1.7 * usual_logged


def test_a_small_state_is_sent_whole():
    leader = Leader(coordinator := Coordinator())
    leader.scatter(snapshot.FEW_SPANS)
    leader.run_job()
    assert (leader.rows[-1].base, coordinator.keys()[Kind.CHANGE]) == (NO_BASE, 0)


def test_losses_survive_both_failovers_and_a_reset_clears_them():
    leader = Leader(coordinator := Coordinator())
    leader.scatter(40)
    leader.deliveries.losses = Losses(1 << 40, 2, 3)
    leader.run_job()
    coordinator.reload()
    leader.load()
    assert leader.deliveries.losses == (1 << 40, 2, 3)
    coordinator.group.states.reset(TOPIC, 0, snapshot.encode(5))
    leader.load()
    assert (leader.deliveries.next_offset, leader.deliveries.losses) == (5, (0, 0, 0))


def test_a_group_continues_where_its_records_were_lost_also_if_only_the_store_has_that_epoch():
    leader = Leader(Coordinator())
    leader.scatter(40)
    leader.log = SimpleNamespace(log_end_offset=200, epochs=EpochHistory([(2, 100)]))
    leader.remote = SimpleNamespace(epochs=lambda _: EpochHistory([(1, 0), (2, 50)]))
    leader.is_remote, leader.head = range(100).__contains__, SimpleNamespace(last_epoch=2)
    assert leader.deliveries.next_offset > 50
    leader.load()
    assert leader.deliveries.next_offset == 50


@pytest.fixture
def changed() -> Leader:
    """Its state has had several whole snapshots with changes behind them."""
    leader = Leader(Coordinator())
    leader.scatter(100)
    for _ in range(80):
        leader.run_job()
    assert 20 < leader.coordinator.keys()[Kind.CHANGE] <= 40
    return leader


def test_the_last_records_load_in_any_order(changed):
    coordinator = changed.coordinator
    coordinator.log = list(dict(coordinator.log).items())
    Random(1).shuffle(coordinator.log)
    coordinator.reload()
    assert coordinator.state.snapshot == changed.whole()


def test_a_change_that_the_coordinator_cannot_place_is_followed_by_a_whole_snapshot(changed):
    changed.coordinator.log.pop()
    changed.coordinator.reload()
    changed.state.demand_write()
    assert [changed.store(), changed.store()] == [ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.NONE]
    assert changed.coordinator.state.snapshot == changed.whole()


def test_the_keys_of_changes_go_when_the_state_shrinks(changed):
    changed.deliveries.skip(range(1_000))
    changed.deliveries.losses = Losses(0, 100, 1)
    changed.store()
    assert changed.coordinator.keys()[Kind.CHANGE] == 0


def test_the_keys_of_changes_go_with_a_reset(changed):
    changed.coordinator.group.states.reset(TOPIC, 0, snapshot.encode(5))
    changed.coordinator.write()
    assert changed.coordinator.keys()[Kind.CHANGE] == 0


def test_the_keys_of_changes_go_with_the_group(changed):
    changed.coordinator.write(*changed.coordinator.group.tombstones())
    assert not changed.coordinator.keys()


def test_the_next_coordinator_removes_the_changes_of_a_deletion_that_was_cut_short(changed):
    coordinator = changed.coordinator
    coordinator.write(coordinator.group.states.tombstones(TOPIC)[0])
    coordinator.reload()
    assert coordinator.keys() == {Kind.EPOCH: 1}


@pytest.mark.parametrize(("rewritten_from", "next_offset"), [(2, 2), (7, 5)])
def test_a_state_waits_for_the_leader_epochs_that_only_the_store_has(rewritten_from, next_offset):
    leader = Leader(Coordinator())
    for _ in range(5):
        leader.run_job()
    downloaded = []
    leader.leader_epoch, leader.head = 3, SimpleNamespace(last_epoch=2)
    leader.log = SimpleNamespace(log_end_offset=12, epochs=EpochHistory([(3, 10)]))
    leader.remote = SimpleNamespace(epochs=lambda _: downloaded[0] if downloaded else None)
    leader.is_remote = lambda offset: 0 <= offset < 10
    leader.state = StoredDeliveries("g", leader, leader, Counter(), lambda: None)
    leader.store()
    assert (leader.state.awaits_store(), leader.state.deliveries) == (True, None)
    downloaded.append(EpochHistory([(1, 0), (2, rewritten_from)]))
    assert (leader.state.awaits_store(), leader.state.deliveries.next_offset) == (False, next_offset)
