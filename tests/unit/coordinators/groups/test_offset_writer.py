"""Offsets and groups come and go in memory exactly as in the log, whatever is refused and whatever happens in a pause."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import count

import pytest

from raftkafka.coordinators.groups import offset_writer
from raftkafka.coordinators.groups.journal import Journal
from raftkafka.coordinators.rules.groups.classic.restoring import restored
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState, Now
from raftkafka.coordinators.rules.groups.live_topics import LiveTopics
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.records import (
    CommittedOffset,
    GroupRecord,
    OffsetRecord,
    StoredGroup,
    StoredMember,
    decode,
)
from raftkafka.model.api.committed_offsets import OffsetDelete, OffsetDeleteTopic
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.settings.values import GroupSettings
from tests.unit.coordinators.common.scripted import ScriptedPartition, in_pause, settled

E = ErrorCode
LIMITS = GroupLimits(min_session_timeout_ms=1, max_session_timeout_ms=9, initial_rebalance_delay_ms=0, max_size=9)
RETENTION_MS = 100
ALL = [0, 1, 2, 3, 4]
LONG_NAMES = [each * 249 for each in "abcd"]
READS_T = StoredMember(
    member_id="m",
    client_id="",
    client_host="",
    rebalance_timeout_ms=1,
    session_timeout_ms=1,
    subscription=b"\x00\x00\x00\x00\x00\x01\x00\x01t\xff\xff\xff\xff",
    assignment=b"",
)


class Offsets(ScriptedPartition):
    def __init__(self):
        super().__init__()
        self.now_ms = 0
        self.topic_ids = {name: name.encode()[:1] * 16 for name in ("t", "u", "v", *LONG_NAMES)}
        self.load()

    def now(self):
        return Now(loop_s=0, wall_ms=self.now_ms)

    def loaded(self):
        loading = LoadedGroups(LIMITS, live=LiveTopics(lambda: self.topic_ids, self.at_takeover))
        for row in self.rows:
            loading.feed(*row)
        return loading.groups(self.now())

    def load(self):
        self.at_takeover = dict(self.topic_ids)
        self.groups, self.coordinated = self.loaded(), self.coordinator_log()
        self.journal = Journal(self.coordinated, timeout_s=5)
        settings = GroupSettings(offsets_retention_ms=RETENTION_MS)
        self.writer = offset_writer.OffsetWriter(
            log=self.coordinated, journal=self.journal, groups=self.groups, settings=settings, now=self.now
        )

    def send(self, partitions=ALL, topic="t", group="g", **fields):
        fields = {"offset": 5, "topic_id": self.topic_ids[topic]} | fields
        value, codes = CommittedOffset(commit_timestamp_ms=self.now_ms, **fields), []
        records = [OffsetRecord(group_id=group, topic=topic, partition=each, value=value) for each in partitions]
        self.writer.commit(self.groups.made(group), records, self.coordinated.encoded(records), None, codes.append)
        return codes

    async def store(self, *arguments, **named):
        codes = self.send(*arguments, **named)
        await settled()
        (code,) = codes
        return code

    def recreate(self, *topics):
        self.topic_ids |= {name: b"new" + self.topic_ids[name][:-3] for name in topics}
        self.writer.topics_changed(set(topics))

    def restore(self, *members):
        stored = StoredGroup(protocol_type="consumer", generation=1, protocol="range", leader="m", members=members)
        self.groups.made("g").membership = restored(LIMITS, stored, self.now())

    def delete(self, partitions=ALL, group="g"):
        request = OffsetDelete(group_id=group, topics=(OffsetDeleteTopic(name="t", partitions=tuple(partitions)),))
        return self.writer.delete_offsets(request)

    async def kept(self, topic="t", group="g"):
        """The partitions that have an offset, which are the same for the next coordinator."""
        await settled()
        here, there = [
            [partition for (name, partition), _ in table.made(group).offsets if name == topic]
            if table.get(group)
            else []
            for table in (self.groups, self.loaded())
        ]
        assert here == there
        return here

    @property
    def keys(self):
        """The offsets that compaction keeps."""
        records = [decode(key, value) for key, value in dict(self.rows).items() if value is not None]
        return sorted((each.topic, each.partition) for each in records if isinstance(each, OffsetRecord))


@pytest.fixture(autouse=True)
async def small_batches(monkeypatch, failed_tasks):
    monkeypatch.setattr(offset_writer, "RECORDS_PER_BATCH", 2)
    yield
    assert not failed_tasks


@pytest.fixture
async def offsets():
    """The group `g` has an offset in `ALL` partitions of `t`."""
    made = Offsets()
    assert await made.store() is E.NONE
    return made


async def interrupted(work, event, partitions=ALL, prepare=lambda _: None):
    """For each pause of `work`: a shard in which `event` has happened in that pause, and the results of both."""
    for number in count():
        offsets = Offsets()
        if partitions:
            await offsets.store(partitions)
        offsets.now_ms = RETENTION_MS
        prepare(offsets)
        with in_pause(number, lambda offsets=offsets: event(offsets)) as results:
            result = work(offsets)
        await settled()
        if not results:
            assert number
            return
        yield offsets, result, results[0]


def close(offsets):
    """Returns the number of records so far."""
    offsets.writer.close()
    return len(offsets.rows)


def fail_first_commit(offsets):
    offsets.codes = [E.NOT_ENOUGH_REPLICAS]
    offsets.send()


# Commits


async def test_a_refused_commit_removes_only_a_group_that_it_was_to_create(offsets):
    offsets.refusal = E.NOT_ENOUGH_REPLICAS
    assert [await offsets.store(group="new"), await offsets.store([7])] == [E.COORDINATOR_NOT_AVAILABLE] * 2
    assert ([each.group_id for each in offsets.groups], await offsets.kept()) == (["g"], ALL)
    assert offsets.writer.commits == len(ALL)

    emptied = Offsets()
    emptied.restore()
    fail_first_commit(emptied)
    assert emptied.groups.get("g").is_nothing


# Deletions


async def test_deleted_offsets_vanish_together_when_the_last_tombstone_is_committed(offsets):
    offsets.is_held = True
    answer = offsets.delete([0, 1, 2])
    offsets.commit(len(offsets.rows) - 1)
    await settled()
    assert (answer.done(), len(offsets.groups.get("g").offsets)) == (False, len(ALL))
    offsets.commit()
    assert ((await answer).error_code, len((await answer).topics), await offsets.kept()) == (E.NONE, 1, [3, 4])
    assert offsets.delete([0]).error_code is E.NONE
    assert offsets.delete(group="unknown").error_code is E.GROUP_ID_NOT_FOUND


async def test_a_deletion_stops_at_the_first_refused_batch(offsets):
    offsets.codes = [E.NONE, E.NOT_ENOUGH_REPLICAS]
    answer = await offsets.delete()
    assert (answer.error_code, answer.topics, await offsets.kept()) == (E.COORDINATOR_NOT_AVAILABLE, (), [2, 3, 4])


async def test_a_group_whose_deletion_is_refused_lives_on(offsets):
    offsets.codes = [E.NONE, E.NOT_ENOUGH_REPLICAS]
    assert await offsets.writer.delete_group("g") is E.COORDINATOR_NOT_AVAILABLE
    assert (offsets.groups.get("g").membership.state, await offsets.kept()) == (GroupState.EMPTY, [2, 3, 4])
    group = offsets.groups.get("g")
    assert await offsets.writer.delete_group("g") is E.NONE
    assert (offsets.groups.get("g"), offsets.keys, group.membership.state) == (None, [], GroupState.DEAD)


async def test_a_deletion_that_commits_after_the_lease_takes_effect_but_is_not_confirmed(offsets):
    offsets.is_held = True
    answer = offsets.delete([0])
    offsets.has_lease = False
    offsets.commit()
    assert ((await answer).error_code, await offsets.kept()) == (E.NOT_COORDINATOR, ALL[1:])


async def test_a_groups_tombstones_do_not_overtake_the_journal(offsets):
    offsets.codes = [E.NOT_ENOUGH_REPLICAS]
    offsets.journal.write([GroupRecord(group_id="g", value=StoredGroup(protocol_type="", generation=1))])
    assert await offsets.writer.delete_group("g") is E.COORDINATOR_NOT_AVAILABLE
    assert (offsets.groups.get("g").membership.state, await offsets.kept()) == (GroupState.EMPTY, ALL)


async def test_a_group_whose_deletion_is_cancelled_lives_on(offsets):
    def cancel():
        raise asyncio.CancelledError

    with in_pause(0, cancel), pytest.raises(asyncio.CancelledError):
        offsets.writer.delete_group("g")
    assert (offsets.groups.get("g").membership.state, await offsets.kept()) == (GroupState.EMPTY, ALL)


async def test_a_shard_that_closes_during_a_deletion_writes_nothing():
    async for offsets, answer, _ in interrupted(lambda each: each.delete([0]), close, [0]):
        assert (answer.error_code, await offsets.kept()) == (E.NOT_COORDINATOR, [0])
    async for offsets, answer, _ in interrupted(lambda each: each.writer.delete_group("g"), close, [0]):
        assert (await answer, await offsets.kept()) == (E.NOT_COORDINATOR, [0])


async def test_offsets_stay_if_a_member_subscribes_in_a_pause_of_their_deletion():
    async for offsets, answer, _ in interrupted(lambda each: each.delete([0]), lambda each: each.restore(READS_T), [0]):
        assert (answer.topics[0].partitions[0].error_code, await offsets.kept()) == (E.GROUP_SUBSCRIBED_TO_TOPIC, [0])


async def test_offsets_of_a_group_that_vanishes_in_a_pause_are_not_found():
    create = lambda offsets: offsets.groups.made("g")  # noqa: E731
    async for _, answer, _ in interrupted(lambda each: each.delete([0]), fail_first_commit, [], create):
        assert answer.error_code is E.GROUP_ID_NOT_FOUND


# Expiry


def expire(offsets):
    offsets.writer.expire()


def add_recent_offset(offsets):
    offsets.send([9])


async def test_offsets_expire_after_the_retention_and_the_group_with_the_last_one(offsets):
    offsets.now_ms = 1
    await offsets.store([9])
    for offsets.now_ms, kept in [(RETENTION_MS - 1, [*ALL, 9]), (RETENTION_MS, [9]), (RETENTION_MS + 1, [])]:
        expire(offsets)
        assert (await offsets.kept(), offsets.groups.get("g") is not None) == (kept, bool(kept))


async def test_a_stable_group_keeps_only_the_offsets_of_its_subscription(offsets):
    await offsets.store(topic="u")
    offsets.restore(READS_T)
    offsets.now_ms = RETENTION_MS
    expire(offsets)
    assert (await offsets.kept("t"), await offsets.kept("u")) == (ALL, [])


@pytest.mark.parametrize("prepare", [lambda _: None, add_recent_offset], ids=["group", "offsets"])
async def test_nothing_expires_once_the_shard_is_closed(prepare):
    async for offsets, _, written in interrupted(expire, close, prepare=prepare):
        assert len(offsets.rows) == written


async def test_nothing_expires_on_a_coordinator_that_may_be_replaced(offsets):
    offsets.now_ms, offsets.leader_epoch = RETENTION_MS, 5
    expire(offsets)
    assert await offsets.kept() == ALL


async def test_an_offset_that_is_committed_in_a_pause_does_not_expire():
    async for offsets, _, _ in interrupted(expire, lambda each: each.send([4]), prepare=add_recent_offset):
        assert await offsets.kept() == [4, 9]


async def test_no_record_of_the_expiry_follows_the_deletion_of_the_group():
    delete = lambda offsets: offsets.writer.delete_group("g")  # noqa: E731
    for prepare in (lambda _: None), add_recent_offset:
        async for offsets, _, _ in interrupted(expire, delete, [0, 1, 2], prepare):
            assert decode(*offsets.rows[-1]) == GroupRecord(group_id="g", value=None)
            assert offsets.rows.count(offsets.rows[-1]) == 1


async def test_a_group_that_vanishes_in_a_pause_gets_no_tombstone():
    offsets = Offsets()
    offsets.send([0], group="first")
    offsets.groups.made("g")
    with in_pause(1, lambda: fail_first_commit(offsets)):
        expire(offsets)
    assert len(offsets.rows) == 1


# Deleted topics


async def test_each_offset_of_a_deleted_topic_gets_one_tombstone(offsets):
    for topic in "uv":
        await offsets.store([0], topic)
    written = len(offsets.rows)
    for _ in range(2):
        offsets.recreate("t", "u")
        expire(offsets)
        assert (await offsets.kept(), offsets.keys) == ([], [("v", 0)])
        assert len(offsets.rows) == written + len(ALL) + 1


async def test_refused_tombstones_are_tried_again_and_hold_up_no_commit(offsets):
    offsets.refusal = E.NOT_ENOUGH_REPLICAS
    offsets.recreate("t")
    assert (await offsets.kept(), len(offsets.keys)) == ([], len(ALL))
    offsets.refusal = E.NONE
    assert await offsets.store([1]) is E.NONE
    await asyncio.sleep(offset_writer.RETRY_S)
    assert (await offsets.kept(), offsets.keys) == ([1], [("t", 1)])


async def test_an_offset_that_is_in_flight_when_its_topic_is_deleted_gets_a_tombstone(offsets):
    offsets.is_held = True
    offsets.send([7])
    offsets.recreate("t")
    await settled()
    offsets.is_held = False
    offsets.commit()
    assert (await offsets.kept(), offsets.keys) == ([], [])


async def test_a_commit_to_the_new_topic_in_a_pause_of_the_search_stays():
    def refused_at_first(offsets):
        offsets.now_ms = 0
        offsets.topic_ids["t"] = b"n" * 16

    async for offsets, _, _ in interrupted(expire, lambda each: each.send([4]), prepare=refused_at_first):
        assert (await offsets.kept(), offsets.keys) == ([4], [("t", 4)])


@pytest.mark.parametrize("is_retrying", [False, True])
async def test_the_next_coordinator_writes_the_tombstones_that_a_closed_one_has_not(offsets, is_retrying):
    if is_retrying:
        offsets.codes = [E.NOT_ENOUGH_REPLICAS]
        offsets.recreate("t")
        await settled()
    offsets.writer.close()
    offsets.recreate("t")
    await asyncio.sleep(2 * offset_writer.RETRY_S)
    assert (await offsets.kept(), len(offsets.keys)) == ([], len(ALL))
    offsets.load()
    assert (await offsets.kept(), offsets.keys) == ([], [])


# Offsets without a topic id


async def of_earlier_release(**fields):
    """A coordinator that has loaded such offsets, and has been refused their ids."""
    offsets = Offsets()
    await offsets.store(topic_id=NO_TOPIC_ID, **fields)
    offsets.refusal = E.NOT_ENOUGH_REPLICAS
    offsets.load()
    await settled()
    offsets.refusal = E.NONE
    return offsets


async def test_offsets_get_their_topic_id_once_and_keep_the_rest():
    offsets = await of_earlier_release(metadata="m" * 4_000, leader_epoch=3)
    offsets.config.message_max_bytes, offsets.now_ms = 5_000, 1
    await asyncio.sleep(offset_writer.RETRY_S)
    assert await offsets.kept() == ALL
    expire(offsets)
    before, after = [[decode(*row).value for row in rows] for rows in (offsets.rows[:5], offsets.rows[5:])]
    assert after == [replace(each, topic_id=b"t" * 16) for each in before]
    offsets.topic_ids["t"] = b"n" * 16
    offsets.load()
    assert await offsets.kept() == []


async def test_offsets_that_still_lack_their_id_go_with_their_topic():
    offsets = await of_earlier_release()
    offsets.recreate("t")
    assert await offsets.kept() == []
    await asyncio.sleep(offset_writer.RETRY_S)
    assert (await offsets.kept(), offsets.keys) == ([], [])


async def test_an_offset_with_its_id_does_not_undo_a_commit_or_a_deletion_in_flight():
    offsets = await of_earlier_release()
    offsets.is_held = True
    offsets.send([0], offset=6)
    offsets.delete([1])
    await asyncio.sleep(offset_writer.RETRY_S + 0.1)
    offsets.commit()
    assert await offsets.kept() == [0, 2, 3, 4]
    assert offsets.loaded().get("g").offsets.get("t", 0).offset == 6


async def test_no_correction_follows_the_deletion_of_the_group():
    offsets = await of_earlier_release()
    offsets.is_held = True
    offsets.groups.get("g").membership.die()
    await asyncio.sleep(offset_writer.RETRY_S + 0.1)
    assert len(offsets.rows) == len(ALL)


# Sizes


@pytest.mark.parametrize("way", ["offsets", "group", "expiry", "topics"])
@pytest.mark.parametrize(("group", "batch_max_bytes"), [("g" * 30_000, 100_000), ("g", 600)], ids=["id", "limit"])
async def test_offsets_that_were_committed_in_several_batches_can_be_removed(monkeypatch, way, group, batch_max_bytes):
    monkeypatch.setattr(offset_writer, "RECORDS_PER_BATCH", 500)
    offsets, topics = Offsets(), LONG_NAMES
    offsets.config.message_max_bytes = batch_max_bytes
    for topic in topics:
        assert await offsets.store([0], topic, group) is E.NONE
    offsets.now_ms = RETENTION_MS
    await offsets.store([0], group=group)
    if way == "offsets":
        rows = tuple(OffsetDeleteTopic(name=each, partitions=(0,)) for each in topics)
        offsets.writer.delete_offsets(OffsetDelete(group_id=group, topics=rows))
    elif way == "group":
        offsets.writer.delete_group(group)
    elif way == "expiry":
        expire(offsets)
    else:
        offsets.recreate(*topics)
    await settled()
    assert offsets.keys == ([] if way == "group" else [("t", 0)])
