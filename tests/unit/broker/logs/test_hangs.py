"""Which calls make a directory hang, and how long it stays suspect."""

from __future__ import annotations

import pytest

from raftkafka.broker.logs.hangs import LOOK_S, RELAPSE_S, HangWatch
from raftkafka.broker.partitions.disk_space import Health
from raftkafka.ports.disk import Wait

SOUND, SUSPECT, HUNG = Health
SYNC = Wait("sync", "/a/t-0/0.log", 1)


class Disks:
    def __init__(self, *, syncs_in_bulk: bool = False) -> None:
        self.now, self.waits = 0.0, ()
        self.watch = HangWatch(
            lambda: self.waits,
            log_dirs=["/a", "/ab"],
            raft_directory="/a/raft",
            timeout_s=10,
            syncs_in_bulk=syncs_in_bulk,
        )

    def after(self, seconds: float, *waits: Wait) -> list[Health]:
        self.waits = waits
        for _ in range(int(seconds / LOOK_S)):
            self.now += LOOK_S
            self.watch.look(self.now)
        return list(self.watch.health.values())


@pytest.mark.parametrize(
    ("path", "directory", "health"),
    [
        ("/a/t-0/0.log", "/a", [HUNG, SOUND]),
        ("/a/raft-0/0.log", "/a", [HUNG, SOUND]),
        ("/ab", "/ab", [SOUND, HUNG]),
        ("/a/raft/journal", "/a/raft", [SUSPECT, SUSPECT]),
    ],
)
def test_a_call_counts_against_its_own_directory(path, directory, health, caplog) -> None:
    disks, wait = Disks(), Wait("read", path, 1)
    assert disks.after(10, wait) == [SOUND, SOUND]
    assert disks.after(1, wait) == health
    assert disks.watch.reason == f"the disk of {directory} hangs: a read of {path} has not ended within 10 s"
    assert caplog.text.count(disks.watch.reason) == 1
    assert [each for each, hangs in disks.watch.statistics() if hangs] == [directory]
    assert (disks.after(LOOK_S), disks.watch.reason) == ([SOUND, SOUND], None)


def test_slow_calls_do_not_add_up() -> None:
    disks = Disks()
    for call in range(5):
        assert disks.after(9, SYNC._replace(call=call))[0] is SOUND


def test_a_frozen_process_does_not_blame_its_disk() -> None:
    disks = Disks()
    disks.after(1, SYNC)
    disks.now += 3_600
    assert disks.after(1, SYNC)[0] is SOUND


def test_only_syncs_get_more_time_where_they_write_in_bulk() -> None:
    disks = Disks(syncs_in_bulk=True)
    assert disks.after(30, SYNC, Wait("read", "/ab/file", 2)) == [SOUND, HUNG]
    assert disks.after(1, SYNC) == [HUNG, SOUND]


def test_each_relapse_lengthens_the_suspicion_until_the_disk_has_worked_for_long() -> None:
    disks = Disks()
    for quiet_s, suspect_s in [(0, 0), (0, 10), (0, 20), (0, 30), (0, 30), (RELAPSE_S, 0)]:
        disks.now += quiet_s
        assert disks.after(11, SYNC)[0] is HUNG
        if suspect_s:
            assert disks.after(suspect_s)[0] is SUSPECT
        assert disks.after(LOOK_S)[0] is SOUND


def test_the_disk_of_a_linked_partition_counts_for_its_log_directory():
    disks = Disks()
    disks.watch.links = {"/second/t-0": "/ab"}
    assert disks.after(11, Wait("sync", "/second/t-0/0.log", 1)) == [Health.SOUND, Health.HUNG]
