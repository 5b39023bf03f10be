"""Takeovers, lost objects and a wrong clock, on three nodes with one tiered partition."""

from __future__ import annotations

import asyncio
import re
from copy import deepcopy
from unittest.mock import AsyncMock

import pytest

from raftkafka.broker.fetch.sessions import FetchSessions
from raftkafka.ports.object_store import StoreError
from raftkafka.services.tiering.segment_upload import Upload
from tests.simulation.run import configure
from tests.simulation.stories.tiered_partition import KEEPS, THEIRS, Story
from tests.simulation.tiers.store import SimStore
from tests.simulation.world import SimClock

pytestmark = pytest.mark.long


def told(tell, configs=None, takeover=""):
    story = Story(configs or {})
    story.configure(takeover=takeover)

    async def whole():
        await story.begin()
        await story.write(6)
        await tell(story)

    assert story.world.run(whole()).unexpected == []


@pytest.mark.parametrize(
    ("mode", "remedy"), [("keep", "copy"), pytest.param("adopt", "waiver", marks=pytest.mark.release)]
)
def test_a_takeover_of_a_half_finished_copy_is_refused_until_its_remedy(mode, remedy):
    async def tell(story):
        await story.comes_true(lambda: story.starts() == {6})
        uncopied = story.take_out(".0", most=1)
        story.bucket.objects[story.owner_name()] = THEIRS.encode()
        await story.comes_true(lambda: "t-0 (on disk from offset 6) between offsets" in story.complaints())
        assert not story.is_owner()

        if remedy == "copy":
            story.bucket.objects |= uncopied
        else:
            waiver = re.search("waiver ([0-9a-f]+)", story.complaints())[1]
            await story.stop_all()
            await story.start_all(f"{mode}:{waiver}")
        await story.comes_true(story.is_owner)
        await story.write(2)
        assert story.state().head.start == 0

    told(tell, takeover=f"{mode}:{THEIRS}")


def test_a_cluster_from_older_disks_adopts_the_newest_uploads_once_it_has_them_all():
    async def tell(story):
        await story.stop_all()
        copies = {key: deepcopy((it.disk.root, it.disk.used_bytes)) for key, it in story.world.nodes.items()}
        await story.start_all("")
        await story.write(4)
        await story.comes_true(lambda: story.state().head.end == 10)
        await story.stop_all()
        for key, node in story.world.nodes.items():
            node.disk.root, node.disk.used_bytes = copies[key]
        newest = max(each for each in story.bucket.objects if each.endswith(".0"))
        uncopied = story.take_out(newest)
        story.bucket.objects[story.owner_name()] = THEIRS.encode()
        await story.start_all(f"adopt:{THEIRS}")
        await story.comes_true(lambda: "(to be adopted)" in story.complaints())
        story.bucket.objects |= uncopied
        await story.comes_true(lambda: list(story.ends().values()) == [10] * 3)
        await story.write(2)
        assert story.state().head.start == 0

    told(tell)


def test_an_adoption_without_objects_survives_a_leader_with_a_shorter_log(monkeypatch):
    async def tell(story):
        head, leader = story.state().head, story.state().leader
        heirs = [story.replica(each) for each in story.world.nodes if each != leader]
        for heir in heirs:
            heir.log.cleanup.ask_removal(3)
        await story.comes_true(lambda: all(each.saved_log_start == 3 for each in heirs))
        monkeypatch.setattr(Upload, "_upload_segment", AsyncMock(side_effect=StoreError("the line is down")))
        story.take_out(".0", ".index", ".manifest")
        story.bucket.objects[story.owner_name()] = THEIRS.encode()
        await story.comes_true(story.is_owner)
        story.world.kill(leader)
        await story.comes_true(lambda: any(each.is_leader for each in heirs))
        story.world.boot(leader)
        await story.comes_true(lambda: len(story.state().isr) == 3)
        await asyncio.sleep(2)
        assert (story.state().head, story.starts()) == (head, {0, 3})

    told(tell, KEEPS, takeover=f"adopt:{THEIRS}")


def test_a_follower_that_has_fallen_behind_keeps_the_records_that_the_store_has_lost(monkeypatch):
    monkeypatch.setattr("raftkafka.broker.replication.answers.SEGMENTS_AT_ONCE", 2)

    async def tell(story):
        late, leader = story.follower(), story.state().leader
        story.world.kill(late)
        await story.write(4)
        story.replica(leader).log.cleanup.ask_removal(9)
        await story.comes_true(lambda: story.replica(leader).log.log_start_offset == 9)
        lost = story.take_out(".0", most=1)
        story.world.boot(late)
        await story.comes_true(lambda: "may have the last copy of the records" in story.complaints())
        assert (story.replica(late).log.log_start_offset, story.ends()[late]) == (0, 6)

        story.bucket.objects |= lost
        await story.comes_true(lambda: late in story.state().isr)
        assert "last copy" not in story.complaints()

    told(tell, KEEPS)


@pytest.mark.parametrize("uploaded", [8, 11], ids=["at the head's end", "within the head"])
def test_a_follower_serves_no_diverged_records_below_its_leaders_start(uploaded):
    async def tell(story):
        old, heir = story.state().leader, story.follower()
        story.bucket.cut_off += [each.host for each in story.world.nodes.values()]
        story.world.kill(heir)
        await story.comes_true(lambda: heir not in story.state().isr)
        await story.write(4, until_uploaded=False)
        await asyncio.sleep(6)  # Until the high watermark is saved.
        for node_id in set(story.world.nodes) - {heir}:
            story.world.stop(node_id)
        await story.comes_true(lambda: not any(each.is_up for each in story.world.nodes.values()))
        (third,) = set(story.world.nodes) - {old, heir}
        story.world.nodes[third].disk.wipe("/data")
        story.bucket.cut_off[:] = [story.world.nodes[old].host]
        story.world.boot(heir)
        story.world.boot(third)
        await story.comes_true(lambda: story.world.nodes[heir].is_ready and story.state().leader == heir)
        await story.write(uploaded - 5)
        story.replica(heir).log.cleanup.ask_removal(8)
        await story.comes_true(lambda: story.replica(heir).log.log_start_offset == 8)

        story.world.boot(old)
        await asyncio.sleep(6)
        assert story.ends()[old] == 8, "it must not continue its own records"
        story.bucket.cut_off.clear()
        await story.comes_true(lambda: story.ends()[old] == story.ends()[heir])
        assert story.replica(old).log.log_start_offset >= 8

    told(tell, KEEPS | {"unclean.leader.election.enable": "true"})


def test_a_follower_without_a_session_that_keeps_its_records_does_not_spin(monkeypatch):
    attempts = []
    opened = FetchSessions.open

    def counted(self, table, *given, **named):
        attempts.append(table.session_epoch <= 0)
        return opened(self, table, *given, **named)

    monkeypatch.setattr(FetchSessions, "open", counted)

    async def tell(story):
        await story.stop_all()
        configure(story.world.nodes.values(), fetch_session_slots=0)
        await story.start_all("")
        await story.comes_true(lambda: len(story.state().isr) == 3)
        leader = story.state().leader
        story.bucket.cut_off.append(story.world.nodes[story.follower()].host)
        story.replica(leader).log.cleanup.ask_removal(3)
        await story.comes_true(lambda: story.starts() == {0, 3})
        attempts.clear()
        await asyncio.sleep(2)
        assert all(attempts)
        assert 0 < len(attempts) < 50

    told(tell, KEEPS)


def test_a_leader_whose_clock_jumps_ahead_deletes_no_history_and_says_so():
    async def tell(story):
        clock = story.world.nodes[story.state().leader].clock
        clock.jumped_ms = 365 * 86_400_000
        await story.comes_true(lambda: "the clock has jumped ahead" in story.complaints())
        await asyncio.sleep(2)
        assert story.state().head.start == 0
        clock.jumped_ms = 0
        await story.comes_true(lambda: not story.complaints())

    told(tell, {"retention.ms": "86400000"})


def test_a_directory_keeps_its_records_while_nodes_with_clocks_far_ahead_are_corrected():
    async def tell(story):
        await story.stop_all()
        for node in story.world.nodes.values():
            node.clock.jumped_ms = 7 * 86_400_000
        await story.start_all("")
        await story.comes_true(lambda: "has not seen that time pass" in story.complaints())

        for node in story.world.nodes.values():
            node.clock.jumped_ms = 0
        await story.comes_true(lambda: not story.complaints())
        assert story.state().head.start == 0

    told(tell, {"retention.ms": "86400000"})


def test_nodes_that_start_with_clocks_far_ahead_expire_records_only_once_the_store_agrees(monkeypatch):
    """The store stands for a bucket, which has a clock of its own and so needs no hold."""
    monkeypatch.setattr("raftkafka.services.tiering.service.hold_ms_of", lambda *_: 0)
    week_ms = 7 * 86_400_000

    async def tell(story):
        store_clock = SimClock(story.world.loop)
        get_versioned = SimStore.get_versioned

        async def dated(store, name):
            return (await get_versioned(store, name))._replace(modified_ms=store_clock.now_ms())

        monkeypatch.setattr(SimStore, "get_versioned", dated)
        await story.stop_all()
        for node in story.world.nodes.values():
            node.clock.jumped_ms = week_ms
        await story.start_all("")
        await story.comes_true(lambda: "h ahead of the object store's last write" in story.complaints())
        assert story.state().head.start == 0

        store_clock.jumped_ms = week_ms  # The week has really passed.
        await story.comes_true(lambda: story.state().head.start == 6 and not story.complaints())

    told(tell, {"retention.ms": "86400000"})


def test_a_cluster_whose_copy_owns_the_objects_keeps_its_local_records():
    async def tell(story):
        story.bucket.objects[story.owner_name()] = THEIRS.encode()
        before = dict(story.bucket.objects)
        story.replica(story.state().leader).log.cleanup.ask_removal(3)
        await story.comes_true(lambda: "if it is the original, stop the copy now" in story.complaints())
        await asyncio.sleep(3)
        assert story.starts() == {0}
        assert before.items() <= story.bucket.objects.items()

    told(tell, KEEPS)
