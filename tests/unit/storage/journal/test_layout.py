"""The stored bytes of the journal and of a log's voids, and what a reader makes of damaged ones."""

from struct import pack

import pytest
from crc32c import crc32c

from raftkafka.model.errors import CorruptionError, StartupError
from raftkafka.storage.journal.layout import (
    COMMIT,
    ENTRY,
    PAGE_BYTES,
    Head,
    commit_header,
    decode_expected,
    decode_head,
    encode_expected,
    encode_head,
    entries_of,
    live_commits,
    topics_of_damaged,
)
from raftkafka.storage.journal.voids import VOIDS_FILE, Void, add_void, load_voids, valid_bytes
from tests.unit.storage.journal.journal_files import ID, ORDERS, OTHER_ID, USERS, commit, damaged, entry, journal_of


def head_page(magic=b"RKWJ", version=1):
    fields = magic + pack(">H", version) + ID + pack(">Q", 7)
    return (fields + pack(">I", crc32c(fields))).ljust(2_048, b"\0") * 2


def test_the_stored_bytes_are_the_documented_ones():
    entries = entry(b"one", base_offset=5, position=9) + entry(b"four", log=USERS)
    assert encode_head(Head(ID, 7)) == head_page()
    assert commit_header(ID, 7, 4, memoryview(entries)) + entries == commit(7, entries, unsynced_from=4)
    assert list(entries_of(memoryview(entries))) == [(ORDERS, 5, 9, b"one"), (USERS, 0, 0, b"four")]
    assert encode_expected(8_192) == b"0\n8192\n"


def test_each_copy_of_the_head_counts_alone_and_only_with_its_magic_and_version():
    for content in (head_page()[:2_048], bytes(2_048) + head_page()[2_048:]):
        assert decode_head(content, "path") == Head(ID, 7)
    assert decode_head(head_page(magic=b"ELSE"), "path") is None
    with pytest.raises(StartupError, match="path has version 2"):
        decode_head(head_page(version=2), "path")


def test_an_expected_size_that_cannot_be_read_expects_nothing():
    assert [decode_expected(each) for each in (b"0\n8192\n", b"0\n8192", b"1\n8192\n", b"")] == [8_192, 0, 0, 0]


def test_only_whole_commits_of_this_journal_from_the_first_live_one_on_count():
    one = entry(b"one")
    for row in [
        # commits after a head that names 5: the live ones, the sequence below which all were durable
        ([commit(4, one), commit(5, one)], [5], 5),
        ([commit(5, one, unsynced_from=3)], [5], 5),
        ([commit(7, one), commit(6, one)], [6, 7], 7),
        ([commit(7, one, unsynced_from=6)], [7], 6),
        ([commit(6, one, journal_id=OTHER_ID)], [], 5),
        ([damaged(commit(7, one)), commit(6, one)], [6], 6),
        ([commit(7, one * 9)[:50], commit(6, one)], [6], 6),
        ([commit(6, one)[:-1]], [], 5),
        ([commit(6)], [6], 6),
        ([commit(6)[:-1]], [], 5),
        ([commit(5, entry(commit(9, one)))], [5], 5),
    ]:
        commits, *expected = row
        found, durable_below = live_commits(journal_of(*commits), Head(ID, 5))
        assert [sorted(found), durable_below] == expected, row


def test_a_damaged_commit_names_its_topics_only_if_its_sizes_are_evidently_right():
    both = damaged(commit(2, entry(b"one"), entry(b"two", log=USERS)))
    topics, first_bytes = {ORDERS.topic_id, USERS.topic_id}, len(entry(b"one"))

    def sized(size_bytes):
        return both[:32] + pack(">I", size_bytes) + both[36:]

    def ending_at(position):
        return b"?" * (position - len(both)) + both

    for content, expected in [
        (both, topics),
        (both + commit(3), topics),
        (both + bytes(16) + b"old commits", topics),
        (both + bytes(15) + b"old commits", None),
        (ending_at(PAGE_BYTES - 3) + bytes(3) + b"old commits", topics),
        (ending_at(PAGE_BYTES - 3) + bytes(2) + b"old commits", None),
        (ending_at(PAGE_BYTES - 3) + commit(3), topics),
        (ending_at(PAGE_BYTES) + b"old commits", None),
        (commit(2, entry(b"")), {ORDERS.topic_id}),
        (commit(2), set()),
        (sized(first_bytes), None),
        (sized(2 * first_bytes + 1) + bytes(99), None),
        (sized(2 * first_bytes + ENTRY.size), None),
        (both[: COMMIT.size - 1], None),
        (commit(3, entry(b"one")) + bytes(99), None),
    ]:
        assert topics_of_damaged(journal_of(content), Head(ID, 1), 2) == expected, content[-150:]


def test_a_void_covers_earlier_commits_from_its_position_up_to_its_end():
    void = Void(before_sequence=5, base_offset=10, position=100, end=30)
    for row in [
        # sequence, base offset and position of an entry with 20 bytes: its valid bytes
        (4, 10, 70, 20),
        (4, 10, 81, 19),
        (4, 10, 100, 0),
        (4, 10, 110, 0),
        (5, 10, 100, 20),
        (4, 9, 100, 20),
        (4, 29, 0, 0),
        (4, 30, 0, 20),
    ]:
        assert valid_bytes([void], *row[:3], 20) == row[3], row
    for voids in ([void, void._replace(position=95)], [void._replace(position=95), void]):
        assert valid_bytes(voids, 4, 10, 90, 20) == 5


def test_voids_are_durable_and_last_while_they_concern_live_commits_of_their_journal(disk):
    first, second, third = Void(5, 0, 1, 2), Void(6, 3, 4, 9), Void(8, 0, 0, 1)
    assert load_voids(disk, "/data", Head(ID, 1)) == []
    for void in (first, second):
        add_void(disk, "/data", Head(ID, 1), void)
    disk.crash()
    assert load_voids(disk, "/data", Head(ID, 4)) == [first, second]
    assert load_voids(disk, "/data", Head(ID, 5)) == [second]
    assert load_voids(disk, "/data", Head(OTHER_ID, 1)) == []
    add_void(disk, "/data", Head(ID, 5), third)
    assert disk.read_file(f"/data/{VOIDS_FILE}").decode() == f"0\n{ID.hex()} 6 3 4 9\n{ID.hex()} 8 0 0 1\n"


def test_malformed_voids_are_damage(disk):
    for content in (b"", b"1\n", b"\xff\n", b"0\n00 1 2 3\n", b"0\n00 1 2 3 x\n", b"0\nzz 1 2 3 4\n"):
        disk.write_atomic(f"/data/{VOIDS_FILE}", content)
        with pytest.raises(CorruptionError):
            load_voids(disk, "/data", Head(ID, 1))
