"""`kafka-dump-log.sh` on segments built here; tests/conformance compares it with Kafka's own tool."""

from __future__ import annotations

from pathlib import Path
from struct import pack

import pytest

from raftkafka.operations.kafka_scripts.dump_log import TOOL, main
from raftkafka.operations.kafka_scripts.entry import run_tool
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import stamp
from tests.support.partitions.dumped_files import PARTITIONS, dumped, options
from tests.support.paths import GOLDEN
from tests.unit.operations.kafka_scripts.dumping import dump

KAFKA = GOLDEN / "kafka-transactions"


@pytest.fixture
def segment(tmp_path: Path) -> Path:
    """A batch of three records, one with a key and one without a value, and another batch; with both indexes."""
    records = [(None, b"one", 1_007, ()), (b"k", b"two", 1_008, (("h", b"x"), ("i", None))), (b"gone", None, 1_009, ())]
    content = bytearray(encode_records(records, producer_id=5, producer_epoch=1, base_sequence=20))
    stamp(content, 0, 7, 3)
    last = bytearray(encode_values([b"three"], timestamp_ms=1_010))
    stamp(last, 0, 10, 3)
    at = len(content)
    (tmp_path / f"{7:020}.log").write_bytes(content + last)
    (tmp_path / f"{7:020}.index").write_bytes(pack(">II", 3, at))
    (tmp_path / f"{7:020}.timeindex").write_bytes(pack(">qI", 1_010, 3))
    return tmp_path / f"{7:020}.log"


def test_batches_and_records(segment: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lines = dump(capsys, segment, "--print-data-log")
    assert lines[:2] == [f"Dumping {segment}", "Log starting offset: 7"]
    assert lines[2].startswith(
        "baseOffset: 7 lastOffset: 9 count: 3 baseSequence: 20 lastSequence: 22 producerId: 5 producerEpoch: 1 "
        "partitionLeaderEpoch: 3 isTransactional: false isControl: false deleteHorizonMs: OptionalLong.empty position: 0 "
        "CreateTime: 1009 size: "
    )
    assert lines[2].endswith(" isvalid: true")
    assert lines[3:6] == [
        "| offset: 7 CreateTime: 1007 keySize: -1 valueSize: 3 sequence: 20 headerKeys: [] payload: one",
        "| offset: 8 CreateTime: 1008 keySize: 1 valueSize: 3 sequence: 21 headerKeys: [h,i] key: k payload: two",
        "| offset: 9 CreateTime: 1009 keySize: 4 valueSize: -1 sequence: 22 headerKeys: [] key: gone",
    ]
    bare = dump(capsys, segment, "--print-data-log", "--skip-record-metadata")
    assert bare[3:6] == ["| payload: one", "| key: k payload: two", "| key: gone"]
    deep = dump(capsys, segment, "--deep-iteration")
    assert deep[3].endswith(" headerKeys: []")
    assert len(dump(capsys, segment)) == 4
    # Only whole batches count.
    size = int(lines[2].split(" size: ")[1].split()[0])
    assert [len(dump(capsys, segment, "--max-bytes", str(most))) for most in (size - 1, size)] == [2, 3]


def test_transactions_are_shown_as_by_kafka(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """`dump.txt` is Kafka 4.4's DumpLogSegments output for these files (tests/conformance/kafka_transactions.py)."""
    monkeypatch.chdir(KAFKA)
    found = []
    for name in PARTITIONS:
        found += dump(capsys, ",".join(dumped(KAFKA, name)), *options(name))
    wanted = (KAFKA / "dump.txt").read_text(encoding="utf-8").splitlines()
    assert found == wanted
    assert sum("endTxnMarker: ABORT coordinatorEpoch: 0" in line for line in wanted) > 5


def test_states_of_transactions(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    key = pack(">hh", 0, 3) + b'a"\n'
    state = pack(">hqhib", 1, 5, 2, 100, 7) + b"\0" + pack(">qq", 7, 8)
    tagged = b"\2\1\x08" + pack(">q", 99) + b"\2\2" + pack(">h", 1)
    rows = [(key, None), (key, state + tagged), (pack(">h", 5), b""), (key, b"\0\7"), (key, b"\0\0"), (None, b"")]
    path = tmp_path / f"{0:020}.log"
    path.write_bytes(encode_records([(*row, 1_000, ()) for row in rows]))
    lines = dump(capsys, path, "--transaction-log-decoder", "--skip-record-metadata")
    name = '| key: {"type":"0","data":{"transactionalId":"a\\"\\n"}}'
    assert lines[3:7] == [
        f"{name} payload: <DELETE>",
        (
            f'{name} payload: {{"version":"1","data":{{"producerId":5,"nextProducerId":99,"producerEpoch":2,"transactionTimeoutMs":100,'
            '"transactionStatus":"PrepareEpochFence","transactionPartitions":null,"transactionLastUpdateTimestampMs":7,'
            '"transactionStartTimestampMs":8,"clientTransactionVersion":1}}'
        ),
        "| key: Unknown record type 5 at offset 2, skipping.",
        "| key: Error at offset 3, skipping. Found an unknown record version 7 for 0 type",
    ]
    assert [line.startswith(f"| key: Error at offset {4 + at}, skipping. ") for at, line in enumerate(lines[7:])] == [
        True
    ] * 2


def test_indexes(segment: Path, capsys: pytest.CaptureFixture[str]) -> None:
    index, times = segment.with_suffix(".index"), segment.with_suffix(".timeindex")
    lines = dump(capsys, f"{index},{times}")
    assert lines[0] == f"Dumping {index}"
    assert lines[1].startswith("offset: 10 position: ")
    assert lines[2:] == [f"Dumping {times}", "timestamp: 1010 offset: 10"]
    assert dump(capsys, index, "--index-sanity-check")[1:] == [f"{index} passed sanity check."]
    assert dump(capsys, index, "--verify-index-only") == [f"Dumping {index}"]
    index.write_bytes(pack(">II", 3, 5))
    assert "passed" not in dump(capsys, index, "--verify-index-only")[1]


def test_damage_is_shown(segment: Path, capsys: pytest.CaptureFixture[str]) -> None:
    content = bytearray(segment.read_bytes())
    content[70] ^= 1
    segment.write_bytes(content[:-9])
    lines = dump(capsys, segment, "--print-data-log")
    assert lines[2].endswith(" isvalid: false")
    assert lines[3].startswith("Found ")
    assert lines[3].endswith(f" invalid bytes at the end of {segment.name}")


def test_other_files_are_passed_over(segment: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_tool(TOOL, main, ["--files", "partition.metadata"]) == 0
    assert capsys.readouterr().err == "Ignoring unknown file partition.metadata\n"
    segment.unlink()
    assert run_tool(TOOL, main, ["--files", str(segment)]) == 1
    assert capsys.readouterr().err == f"{segment}: No such file or directory\n"
