"""Raft files are found in any of a node's directories, and a voter never silently creates new ones."""

from __future__ import annotations

import asyncio
import logging
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.raft.directory import FILE_NAME, load_directory_id
from raftkafka.adapters.raft.journal import Journal
from raftkafka.adapters.raft.library import COMMAND_NO_OP, COMMAND_VOTERS
from raftkafka.adapters.raft.snapshot import Snapshot, SnapshotStore
from raftkafka.adapters.raft.voters import encode
from raftkafka.metadata import snapshot as image_snapshot
from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.image import Image
from raftkafka.model.errors import ConfigurationError, StartupError
from raftkafka.model.features import SUPPORTED
from raftkafka.model.ids import DirectoryId, NodeId, RaftIndex
from raftkafka.node.raft_files import raft_path
from raftkafka.operations.offline.restoring import follow, join
from raftkafka.ports.consensus import RaftVoter
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import Settings, Voter
from raftkafka.storage.directory.identity import DirectoryIdentity
from raftkafka.storage.directory.opening import open_state

OWN = NodeId(3)
OLD, NEW = b"old" + bytes(13), b"new" + bytes(13)


@pytest.fixture
def disk() -> Iterator[OsDisk]:
    disk = OsDisk(threads=1)
    yield disk
    disk.close()


def settings(*log_dirs: Path, metadata: Path | None = None, voters: tuple[int, ...] = (1, 2, 3)) -> Settings:
    return Settings(
        node_id=OWN,
        log_dirs=log_dirs,
        metadata_log_dir=metadata,
        voters=tuple([Voter(node_id=NodeId(each), host="127.0.0.1", port=9093 + each) for each in voters]),
        cluster_secret=b"0123456789abcdef",
    )


def take_part(disk: OsDisk, *directories: Path, cluster_id: str = "main") -> None:
    for directory in directories:
        disk.make_dir(str(directory))
        open_state(
            disk,
            str(directory),
            DirectoryIdentity(cluster_id=cluster_id, broker_id=OWN, directory_id=DirectoryId(b"d" * 16)),
        )


def write_raft_files(
    disk: OsDisk, directory: Path, *, own: bytes, named: bytes, index: int = 9, cluster_id: str = "main"
) -> Path:
    """Raft files with the id `own`, whose log says at `index` that node 3 votes with the directory `named`."""

    async def write() -> None:
        path = str(directory)
        disk.make_dir(path)
        load_directory_id(disk, path, own)
        voters = encode((RaftVoter(node_id=OWN, host="127.0.0.1", port=9096, directory_id=named),))
        draft = Draft(Image.empty(), RaftIndex(index))
        draft.cluster_id, draft.feature_level = cluster_id, SUPPORTED.highest
        image, _ = draft.freeze()
        snapshot = Snapshot(
            previous=(bytes([COMMAND_NO_OP]), index - 1, 1),
            last=(bytes([COMMAND_VOTERS]) + voters, index, 1),
            state=b"".join(image_snapshot.pieces(image)),
            voters=voters,
        )
        failures: list[BaseException] = []
        journal = Journal(disk, path, probe=NullProbe(), on_durable=lambda: None, on_failure=failures.append)
        await journal.open()
        journal.append(snapshot.previous)
        journal.append(snapshot.last)
        await journal.close()
        assert not failures
        await SnapshotStore(disk, path).write(snapshot)

    asyncio.run(write())
    return directory


def test_a_new_node_begins_in_the_first_log_directory_or_in_metadata_log_dir(disk: OsDisk, tmp_path: Path) -> None:
    a, b = tmp_path / "a", tmp_path / "b"
    assert raft_path(settings(a, b), disk) == f"{a}/__cluster_metadata"
    assert raft_path(settings(a, b, metadata=tmp_path / "m"), disk) == f"{tmp_path}/m"


@pytest.mark.parametrize("order", ["ab", "ba", "cab"])
def test_the_order_of_log_dirs_does_not_matter(disk: OsDisk, tmp_path: Path, order: str) -> None:
    a, b = tmp_path / "a", tmp_path / "b"
    take_part(disk, a, b)
    there = write_raft_files(disk, a / "__cluster_metadata", own=OLD, named=OLD)
    # The leftovers of a refused start.
    (b / "__cluster_metadata").mkdir()
    (b / "__cluster_metadata" / "lock").touch()
    assert raft_path(settings(*[tmp_path / name for name in order]), disk) == str(there)


@pytest.mark.parametrize(("named", "chosen"), [(OLD, "a"), (NEW, "b")])
def test_of_two_the_one_that_the_voters_name_is_used(
    disk: OsDisk, tmp_path: Path, caplog: pytest.LogCaptureFixture, named: bytes, chosen: str
) -> None:
    caplog.set_level(logging.WARNING, "raftkafka.raft")
    a, b = tmp_path / "a", tmp_path / "b"
    take_part(disk, a, b)
    write_raft_files(disk, a / "__cluster_metadata", own=OLD, named=OLD, index=5)
    write_raft_files(disk, b / "__cluster_metadata", own=NEW, named=named, index=7)
    for order in ((a, b), (b, a)):
        assert raft_path(settings(*order), disk) == f"{tmp_path}/{chosen}/__cluster_metadata"
    assert "are not used" in caplog.text


def test_of_two_the_one_of_this_cluster_is_used(disk: OsDisk, tmp_path: Path) -> None:
    """A single-node cluster whose directories were reordered has created another cluster in the first directory."""
    a, b = tmp_path / "a", tmp_path / "b"
    take_part(disk, a, b)
    write_raft_files(disk, a / "__cluster_metadata", own=NEW, named=NEW, index=50, cluster_id="begun by mistake")
    there = write_raft_files(disk, b / "__cluster_metadata", own=OLD, named=OLD)
    assert raft_path(settings(a, b, voters=()), disk) == str(there)


def test_two_copies_are_refused_by_name(disk: OsDisk, tmp_path: Path) -> None:
    a, b = tmp_path / "a", tmp_path / "b"
    take_part(disk, a, b)
    write_raft_files(disk, a / "__cluster_metadata", own=OLD, named=OLD)
    shutil.copytree(a / "__cluster_metadata", b / "__cluster_metadata")
    with pytest.raises(StartupError, match="move the outdated directory away") as refused:
        raft_path(settings(a, b), disk)
    for each in (a, b):
        assert f"{each}/__cluster_metadata (entry 9 of term 1)" in str(refused.value)


def test_a_new_metadata_log_dir_says_how_to_move_the_files(disk: OsDisk, tmp_path: Path) -> None:
    a, m = tmp_path / "a", tmp_path / "fast disk" / "raft"
    take_part(disk, a)
    there = write_raft_files(disk, a / "__cluster_metadata", own=OLD, named=OLD)
    with pytest.raises(StartupError, match="move them") as refused:
        raft_path(settings(a, metadata=m), disk)
    step = str(refused.value).partition("(")[2].partition(")")[0]
    assert str(there) in step
    subprocess.run(["sh", "-ec", step], check=True, timeout=60)
    assert raft_path(settings(a, metadata=m), disk) == str(m)


def test_metadata_log_dir_may_name_the_log_directory_as_in_kafka(disk: OsDisk, tmp_path: Path) -> None:
    a, b = tmp_path / "a", tmp_path / "ab"
    take_part(disk, a, b)
    there = write_raft_files(disk, b / "__cluster_metadata", own=OLD, named=OLD)
    assert raft_path(settings(a, b, metadata=b), disk) == str(there)
    with pytest.raises(StartupError, match="move them"):
        raft_path(settings(a, b, metadata=a), disk)


@pytest.mark.parametrize(("voters", "step"), [((1, 2, 3), "rk rebuild follow"), ((3,), "backup"), ((), "backup")])
def test_raft_files_that_are_missing_are_not_begun_anew(
    disk: OsDisk, tmp_path: Path, voters: tuple[int, ...], step: str
) -> None:
    take_part(disk, tmp_path / "b")
    for given in (settings(tmp_path / "a", tmp_path / "b", voters=voters), settings(tmp_path / "b", voters=voters)):
        with pytest.raises(
            StartupError, match="has taken part in cluster main, but its Raft files are missing"
        ) as refused:
            raft_path(given, disk)
        assert step in str(refused.value)


def test_a_node_that_its_settings_give_no_vote_begins_anew(disk: OsDisk, tmp_path: Path) -> None:
    take_part(disk, tmp_path / "a")
    assert raft_path(settings(tmp_path / "a", voters=(1, 2)), disk) == f"{tmp_path}/a/__cluster_metadata"


def test_lost_raft_files_are_given_up_by_a_command(disk: OsDisk, tmp_path: Path) -> None:
    take_part(disk, tmp_path / "b")
    given = settings(tmp_path / "a", tmp_path / "b")
    path = follow(given)
    assert raft_path(given, disk) == path == f"{tmp_path}/a/__cluster_metadata"
    with pytest.raises(StartupError, match="it can start with them"):
        follow(given)
    with pytest.raises(ConfigurationError, match="names no other voter"):
        follow(settings(tmp_path / "b", voters=(3,)))


def test_joining_another_cluster_removes_raft_files_and_no_logs(disk: OsDisk, tmp_path: Path) -> None:
    """`metadata.log.dir` may be a log directory."""
    a = tmp_path / "a"
    take_part(disk, a)
    write_raft_files(disk, a, own=OLD, named=OLD)
    (a / "t-0").mkdir()
    join(settings(a, metadata=a, voters=(1,)), cluster_id="0" * 32)
    assert (a / "t-0").is_dir()
    assert not (a / FILE_NAME).exists()
    assert not list(a.glob("journal-*"))
