"""The offline tools on the log directory of a node that has lost power."""

from __future__ import annotations

import fcntl
import json
import os
from contextlib import closing
from pathlib import Path

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.disk.os_file import InPlaceFile
from raftkafka.cli.main import main
from raftkafka.model.errors import DiskFullError, StartupError
from raftkafka.model.ids import Offset, TopicId
from raftkafka.operations.kafka_scripts import dump_log
from raftkafka.operations.kafka_scripts.options import parse
from raftkafka.operations.offline import journal_gaps
from raftkafka.operations.offline.adopting import adopt
from raftkafka.operations.offline.replaying import mark_replayed
from raftkafka.record.build import encode_values
from raftkafka.record.header import stamp
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.log_directory import LogDirectory
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.directory.topic_ids import encode_topic_id
from raftkafka.storage.journal.layout import COMMIT, ENTRY, PAGE_BYTES, Head, commit_header, encode_head

TOPIC_ID = TopicId(b"a topic's id....")
HEAD = Head(b"a journal's id..", 1)
SEGMENT = f"{0:020}.log"


def batch(offset: int) -> bytes:
    made = bytearray(encode_values([b"record %d" % offset], timestamp_ms=1_000))
    stamp(made, 0, offset, 0)
    return bytes(made)


BATCHES = [batch(offset) for offset in range(3)]
WHOLE, SIZE = b"".join(BATCHES), len(BATCHES[0])
LEFT = {"short": WHOLE[:SIZE], "torn": WHOLE[:-9], "zeroed": WHOLE[:SIZE].ljust(len(WHOLE), b"\0")}
"""What a power loss may leave of a segment whose first batch was synced."""


class Killed:
    """A log directory with the partition t-0, whose journal has the batches from `first` on."""

    def __init__(self, path: Path, segment: bytes, *, first: int = 1) -> None:
        self.path, self.log, self.journal = path, path / "t-0", path / "write-journal"
        self.segment = self.log / SEGMENT
        self.log.mkdir(parents=True)
        topic_id = encode_topic_id(TOPIC_ID)
        (path / "meta.properties").write_text(f"version=1\ncluster.id=c\nbroker.id=4\ndirectory.id={topic_id}\n")
        (path / "partition-inventory").write_text(f"0\n+ {topic_id} 0 0 t\n")
        (path / ".lock").touch()
        (self.log / "partition.metadata").write_text(f"version: 0\ntopic_id: {topic_id}\n")
        self.segment.write_bytes(segment)
        content = encode_head(HEAD)
        for sequence, offset in enumerate(range(first, len(BATCHES)), 1):
            entry = ENTRY.pack(TOPIC_ID, 0, 0, offset * SIZE, SIZE) + BATCHES[offset]
            content += commit_header(HEAD.journal_id, sequence, sequence, memoryview(entry)) + entry
        self.journal.write_bytes(content)

    def damage_journal(self) -> None:
        content = bytearray(self.journal.read_bytes())
        content[PAGE_BYTES + COMMIT.size] ^= 1
        self.journal.write_bytes(content)

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self.path.rglob("*") if path.is_file()}

    @property
    def admits_loss(self) -> bool:
        return "unsynced=true" in (self.path / "meta.properties").read_text()

    @property
    def is_marked(self) -> bool:
        return (self.log / "journal-replayed.tmp").exists()  # earlier releases remove it only with this suffix

    def replay(self) -> int:
        return main(["log", "replay", str(self.path)])


@pytest.fixture
def killed(tmp_path):
    return Killed(tmp_path / "node", LEFT["torn"])


@pytest.fixture
def refusal(killed, capsys):
    def refused():
        before = killed.files()
        assert killed.replay() == 1
        assert killed.files() == before
        [said] = capsys.readouterr().err.splitlines()
        return said

    return refused


# rk log replay


@pytest.mark.parametrize("left", LEFT)
def test_a_replay_completes_the_segment_and_removes_the_journal(tmp_path, capsys, left):
    killed = Killed(tmp_path, LEFT[left])
    assert killed.replay() == 0
    assert f"restored {2 * SIZE} bytes in 1 logs" in capsys.readouterr().out
    assert (killed.segment.read_bytes(), killed.journal.exists(), killed.admits_loss) == (WHOLE, False, False)


def test_a_linked_partition_is_replayed(killed, tmp_path):
    killed.log.symlink_to(killed.log.rename(tmp_path / "elsewhere"))
    assert [each.position for each in journal_gaps.journal_gaps([str(killed.segment)])] == [SIZE]
    assert killed.replay() == 0
    assert killed.segment.read_bytes() == WHOLE


def test_a_directory_without_a_journal_stays_cleanly_stopped(killed, capsys):
    killed.journal.unlink()
    (killed.path / ".kafka_cleanshutdown").write_text('{"version":0,"brokerEpoch":3}\n')
    before = killed.files()
    assert killed.replay() == 0
    assert "no write journal" in capsys.readouterr().out
    assert killed.files() == before


def test_a_running_node_is_refused(killed, refusal):
    with (killed.path / ".lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "in use by another process" in refusal()


def test_a_path_that_is_no_log_directory_is_refused(killed, capsys):
    before = killed.files()
    for path in (killed.log, killed.journal, killed.path / "missing"):
        assert main(["log", "replay", str(path)]) == 1
        assert "is not a log directory" in capsys.readouterr().err
    assert killed.files() == before


def test_a_full_disk_keeps_the_journal(refusal, monkeypatch):
    def full(*_):
        raise DiskFullError("no space left on device")

    monkeypatch.setattr(InPlaceFile, "write_at", full)
    assert "too full" in refusal()


def test_a_partition_that_was_moved_away_keeps_the_journal(killed, refusal, tmp_path):
    killed.log.rename(tmp_path / "moved")
    assert "records of t-0, whose directory is missing" in refusal()


@pytest.mark.parametrize("damaged", ["journal", "segment"])
def test_a_loss_is_reported_and_recorded(killed, capsys, damaged):
    killed.damage_journal() if damaged == "journal" else os.truncate(killed.segment, 0)
    assert main(["log", "verify", str(killed.log)]) == 1
    assert "journal" in capsys.readouterr().out
    assert killed.replay() == 1
    assert "records may be missing" in capsys.readouterr().err
    assert (killed.journal.exists(), killed.admits_loss) == (False, True)


@pytest.mark.parametrize("has_journal", [True, False])
def test_a_replay_marks_the_folders(killed, capsys, has_journal):
    if not has_journal:
        killed.journal.unlink()
    assert (killed.replay(), killed.is_marked, capsys.readouterr().err) == (0, True, "")


@pytest.mark.parametrize("damaged", ["journal", "segment"])
def test_no_folder_is_marked_after_a_loss_even_by_a_second_replay(killed, capsys, damaged):
    killed.damage_journal() if damaged == "journal" else os.truncate(killed.segment, 0)
    for code in (1, 0):
        assert (killed.replay(), killed.is_marked) == (code, False)
        assert "cannot be marked" in capsys.readouterr().err


def test_a_damaged_journal_of_an_earlier_crash_does_not_prevent_the_mark(killed):
    (killed.path / "write-journal.0-damaged").touch()
    assert (killed.replay(), killed.is_marked) == (0, True)


def test_no_folder_is_marked_beside_a_journal(killed):
    assert (mark_replayed(str(killed.path)), killed.is_marked) == (["t-0"], False)


@pytest.mark.parametrize(
    ("listed", "is_marked"),
    [
        pytest.param(LogState(TOPIC_ID, durable_end=Offset(1)), True, id="has run here"),
        pytest.param(None, False, id="moved here"),
        pytest.param(LogState(TOPIC_ID), False, id="moved here before a failed start"),
        pytest.param(LogState(TopicId(bytes(range(16))), durable_end=Offset(1)), False, id="another topic"),
        pytest.param(LogState(TOPIC_ID, durable_end=Offset(1), doubt="damage"), False, id="in doubt"),
    ],
)
def test_only_a_sound_log_of_this_directory_is_marked(killed, listed, is_marked):
    killed.journal.unlink()
    owner = {"cluster_id": "c", "broker_id": 4, "new_directory_id": bytes(16)}
    with closing(OsDisk(threads=1)) as disk, closing(LogDirectory.open(disk, str(killed.path), **owner)) as directory:
        directory.begin_state_file(None)
        directory.state.remove(("t", 0)) if listed is None else directory.state.set(("t", 0), listed)
        directory.state.sync_now()
    assert (killed.replay(), killed.is_marked) == (0, is_marked)


def test_a_folder_that_cannot_be_marked_is_named(killed, capsys, monkeypatch):
    def open_existing(disk, path, open_any=OsDisk.open, **how):
        if path.endswith(".tmp"):
            raise DiskFullError("no space left on device")
        return open_any(disk, path, **how)

    monkeypatch.setattr(OsDisk, "open", open_existing)
    assert (killed.replay(), killed.is_marked, killed.segment.read_bytes()) == (0, False, WHOLE)
    assert f"t-0 in {killed.path} cannot be marked" in capsys.readouterr().err


# The tools that only read


@pytest.mark.parametrize("left", LEFT)
def test_readers_name_the_remedy_and_change_nothing(tmp_path, capsys, left):
    killed = Killed(tmp_path, LEFT[left])
    killed.segment.with_suffix(".index").write_bytes((2).to_bytes(4, "big") + (2 * SIZE).to_bytes(4, "big"))
    before, remedy = killed.files(), f"rk log replay {tmp_path}"
    assert main(["log", "verify", str(killed.log)]) == 0
    [said] = capsys.readouterr().out.splitlines()
    assert said.endswith(remedy)
    assert main(["log", "verify", str(killed.log), "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert (found["problems"], [each["position"] for each in found["unreplayed"]]) == ([], [SIZE])
    assert main(["log", "dump", str(killed.segment)]) == 0
    assert capsys.readouterr().err.count(remedy) == 1
    for words in ([str(killed.segment)], [str(killed.segment.with_suffix(".index")), "--index-sanity-check"]):
        assert dump_log.main(parse(dump_log.TOOL, ["--files", *words])) == 0
        assert capsys.readouterr().err.count(remedy) == 1
    assert killed.files() == before


def test_damage_before_the_journals_bytes_is_still_damage(killed):
    killed.segment.write_bytes(WHOLE[: SIZE - 1] + b"?")
    assert main(["log", "verify", str(killed.log)]) == 1
    assert main(["log", "dump", str(killed.segment)]) == 1


def test_a_complete_segment_is_sound_while_its_node_runs(killed, capsys):
    killed.segment.write_bytes(WHOLE)
    with (killed.path / ".lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert main(["log", "verify", str(killed.log)]) == 0
    assert capsys.readouterr().out == f"{killed.segment}: sound, 3 batches, 3 records, {len(WHOLE)} bytes\n"


@pytest.mark.parametrize(("left", "gaps"), [("short", 0), ("zeroed", 1)])
def test_the_end_that_a_running_node_has_not_written_yet_is_no_gap(tmp_path, left, gaps):
    running = Killed(tmp_path, LEFT[left])
    with open(tmp_path / ".lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert len(journal_gaps.journal_gaps([str(running.segment)])) == gaps


def test_a_truncation_by_a_running_node_is_no_gap(killed, monkeypatch):
    killed.segment.write_bytes(WHOLE)
    read = journal_gaps.read_journal

    def read_then_truncate(*arguments):
        found = read(*arguments)
        (killed.log / "journal-voids").write_text(f"0\n{HEAD.journal_id.hex()} 9 0 {SIZE} 99\n")
        os.truncate(killed.segment, SIZE)
        return found

    monkeypatch.setattr(journal_gaps, "read_journal", read_then_truncate)
    assert journal_gaps.journal_gaps([str(killed.segment)]) == []


# rk log adopt


@pytest.fixture
def source(tmp_path):
    (made := tmp_path / "kafka" / "t-0").mkdir(parents=True)
    (made / SEGMENT).write_bytes(BATCHES[0])
    return str(made)


async def test_a_partition_whose_records_are_in_the_journal_is_not_empty(tmp_path, source):
    killed = Killed(tmp_path / "node", b"", first=0)
    with pytest.raises(StartupError, match="has records"):
        await adopt(Settings(log_dirs=(killed.path,)), [source])
    assert (killed.segment.read_bytes(), killed.journal.exists()) == (WHOLE, False)


async def test_a_damaged_journal_stops_the_first_adoption(tmp_path, source):
    killed = Killed(tmp_path / "node", b"", first=0)
    killed.damage_journal()
    with pytest.raises(StartupError, match="Nothing was imported"):
        await adopt(Settings(log_dirs=(killed.path,)), [source])
    assert killed.admits_loss
    with pytest.raises(StartupError, match="has records"):  # those after the damage
        await adopt(Settings(log_dirs=(killed.path,)), [source])


async def test_a_source_that_lacks_bytes_of_its_journal_is_refused(tmp_path):
    source, node = Killed(tmp_path / "source", LEFT["short"]), Killed(tmp_path / "node", b"", first=len(BATCHES))
    with pytest.raises(StartupError, match="rk log replay"):
        await adopt(Settings(log_dirs=(node.path,)), [str(source.log)])
