"""What `BatchCheck` makes of odd batches, and the limits of a workspace."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.bad_records import BadRecordsError
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.record.compression import Workspace, WorkspaceFullError
from raftkafka.record.framing import only_batch_end
from raftkafka.record.header import COMPRESSION_MASK, iter_headers
from raftkafka.record.iterate import decode_records
from raftkafka.record.produced import BatchCheck
from raftkafka.record.rewrite import section_of
from raftkafka.record.scanning import SOUND, TIME_MAX, TIME_MIN, Scan
from raftkafka.settings.values import LogSettings
from raftkafka.storage.config import LogConfig, log_config
from tests.support.example_counts import examples
from tests.support.protocol.odd_batches import COMPACT, DAY_MS, GZIP, LZ4, PACK, ZSTD, batch, kinds, record

NOW = 1_700_000_000_000


def checked(content, config=None, workspace=None):
    return BatchCheck(config or LogConfig()).checked(memoryview(bytearray(content)), NOW, workspace)


@pytest.mark.parametrize("packing", PACK)
def test_an_accepted_batch_is_stored_as_an_ordinary_one(packing):
    for kind, (content, configs, code) in kinds(packing, NOW).items():
        if code:
            continue
        config = log_config(LogSettings(), configs)
        stored = checked(content[: only_batch_end(BatchCursor(memoryview(content)), 0, len(content))], config)
        [(_, header)] = iter_headers(stored)
        assert not header.attributes & ~COMPRESSION_MASK, kind
        assert header.compression == (config.repacks_by or packing), kind
        scan = Scan(section_of(stored, header))
        scan.expect(header.records_count, header.last_offset_delta, 0, TIME_MIN, TIME_MAX, False)
        assert scan.run() == SOUND, kind
        times = [each.timestamp_ms for each in decode_records(stored)]  # compares the checksum, too
        assert config.stamps_append_time or header.max_timestamp == max(times), kind


@pytest.mark.parametrize("packing", [0, ZSTD])
def test_all_bad_records_are_listed_and_a_timestamp_decides_the_code(packing):
    config = log_config(LogSettings(), COMPACT)
    section = record(0, key=None) + record(1) + record(2, later_ms=DAY_MS) + record(3, key=None, later_ms=DAY_MS)
    with pytest.raises(BadRecordsError, match=f"INVALID_TIMESTAMP: .* record 2 has {NOW + DAY_MS}$") as refused:
        checked(batch(section, 4, first_ms=NOW, codec=packing), config)
    records = refused.value.records
    assert (records.count, list(records.indexes), list(records.keyless)) == (3, [0, 2, 3], [True, False, True])
    with pytest.raises(ApiError, match="record 4 is malformed") as refused:
        checked(batch(section, 5, first_ms=NOW, codec=packing), config)
    assert type(refused.value) is ApiError


def test_one_rebuilt_batch_among_several_leaves_the_others_as_they_are():
    plain = batch(record(), first_ms=NOW)
    stored = checked(plain + batch(record() * 70, 70, first_ms=NOW) + plain)
    assert bytes(stored) == plain + batch(b"".join(map(record, range(70))), 70, first_ms=NOW) + plain


def test_the_batches_of_one_append_share_the_limit(monkeypatch):
    monkeypatch.setattr("raftkafka.record.produced.UNFOLDED_KEPT_BYTES_MAX", 10_000)
    one = batch(record(value=bytes(6_000)), first_ms=NOW, codec=ZSTD)
    checked(one, LogConfig(message_max_bytes=1_000))
    with pytest.raises(ApiError) as refused:
        checked(one * 2, LogConfig(message_max_bytes=1_000))
    assert refused.value.code is ErrorCode.RECORD_LIST_TOO_LARGE
    checked(one * 2, LogConfig(message_max_bytes=2_000))  # a topic for large messages has a higher limit


def test_a_second_lz4_frame_is_refused_because_java_consumers_would_miss_it():
    with pytest.raises(ApiError, match="one frame"):
        checked(batch(b"", 2, first_ms=NOW, codec=LZ4, packed=PACK[LZ4](record(0)) + PACK[LZ4](record(1))))


@pytest.mark.parametrize("packing", [each for each in PACK if each])
def test_a_workspace_either_grows_or_stops(packing):
    content = batch(record(value=bytes(6_000)), first_ms=NOW, codec=packing)
    assert checked(content, workspace=Workspace(1_000)) == content
    fixed = Workspace(10_000, grows=False)
    assert checked(content, workspace=fixed) == content
    with pytest.raises(WorkspaceFullError):
        checked(content, workspace=fixed)


@pytest.mark.parametrize("grows", [True, False])
def test_a_failed_attempt_counts_as_work(grows):
    workspace = Workspace(10_000, grows=grows)
    with pytest.raises(ApiError):
        checked(batch(b"", first_ms=NOW, codec=GZIP, packed=PACK[GZIP](bytes(9_000))[:-5]), workspace=workspace)
    assert workspace.spent_bytes >= 9_000


@pytest.mark.long
@settings(max_examples=examples(1_000), deadline=None)
@given(
    codec=st.sampled_from(list(PACK)),
    records=st.lists(st.tuples(st.integers(0, 3), st.sampled_from([None, b"key"])), min_size=1, max_size=4),
    miscount=st.sampled_from([0, 0, 0, 1]),
    largest=st.integers(2, 3),
    flipped=st.sampled_from([None, None, 11, 16, 17, -1]),
    rule=st.sampled_from(["", "keys", "size", "time"]),
)
def test_a_batch_is_accepted_exactly_if_it_keeps_every_rule(*, codec, records, miscount, largest, flipped, rule):
    section = b"".join([record(at, later_ms=later_ms, key=key) for at, (later_ms, key) in enumerate(records)])
    content = bytearray(batch(section, len(records) + miscount, first_ms=NOW, largest_ms=NOW + largest, codec=codec))
    if flipped is not None:
        content[flipped] ^= 1
    latest_ms = max([later_ms for later_ms, _ in records])
    config, is_broken = {
        "": (LogConfig(), False),
        "keys": (LogConfig(cleanup_policy="compact"), not all(key for _, key in records)),
        "size": (LogConfig(message_max_bytes=110), len(content) > 110),
        "time": (LogConfig(timestamp_after_max_ms=2), latest_ms > 2),
    }[rule]
    if is_broken or miscount or flipped is not None:
        with pytest.raises(ApiError):
            checked(content, config)
    else:
        assert checked(content, config) == batch(
            section, len(records), first_ms=NOW, largest_ms=NOW + latest_ms, codec=codec
        )
