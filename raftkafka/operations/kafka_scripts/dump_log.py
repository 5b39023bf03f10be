"""`kafka-dump-log.sh`: prints segment files in the format of Kafka 4's DumpLogSegments.

It only reads, and no node needs to run. `rk log dump` and `rk log verify` add JSON output, start offsets and further
checks.
"""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka._input_files import BULK, mapped, read_bounded
from raftkafka.operations.kafka_scripts.entry import start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError

if TYPE_CHECKING:
    from raftkafka.record.header import BatchHeader
    from raftkafka.record.iterate import Record
    from raftkafka.storage.segment.inspection import Seen

_TRANSACTIONS: Final = "transaction-log-decoder"
_DECODERS: Final = (
    "offsets-decoder",
    "cluster-metadata-decoder",
    "remote-log-metadata-decoder",
    "share-group-state-decoder",
)
_STRING: Final = "StringDecoder"

TOOL: Final = tool(
    "kafka-dump-log.sh",
    "Prints the batches, records and index entries in segment files.",
    Option(
        "files",
        "The .log, .index, .timeindex, .txnindex or .snapshot files, separated by commas (required).",
        "file1, file2, ...",
    ),
    Option("print-data-log", "Print keys and values, too."),
    Option("deep-iteration", "Print a line for each record."),
    Option("max-bytes", "Read at most this many bytes of a .log file.", "size"),
    Option("index-sanity-check", "Only check indexes against their segments."),
    Option("verify-index-only", "Only check indexes against their segments."),
    Option("key-decoder-class", "Only StringDecoder, the default, is supported.", "class", _STRING),
    Option("value-decoder-class", "Only StringDecoder, the default, is supported.", "class", _STRING),
    Option("max-message-size", "Accepted and ignored.", "size"),
    Option(_TRANSACTIONS, "Print the records of __transaction_state as JSON."),
    Option("skip-record-metadata", "With --print-data-log: only keys and values."),
    *(Option(name, "Not supported: use --print-data-log to see the raw records.") for name in _DECODERS),
)


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    """Exit code 0 for damaged files, too, as in Kafka; 1 where one cannot be read."""
    from raftkafka.operations.text_formats.segments import told_gaps

    parsed.check_required("files")
    for name in _DECODERS:
        if parsed.has(name):
            raise UsageError(f"--{name} is not supported: use --print-data-log")
    for name in ("key-decoder-class", "value-decoder-class"):
        if _STRING not in (parsed.text(name) or _STRING):
            raise UsageError(f"{parsed.text(name)} is not supported: only {_STRING} is available")
    checks = parsed.has("index-sanity-check") or parsed.has("verify-index-only")
    paths = [each.strip() for each in parsed.needed("files").split(",") if each.strip()]
    gaps = told_gaps(map(_segment_of, paths) if checks else paths)
    for path in paths:
        suffix = os.path.splitext(path)[1]
        sys.stdout.write(f"Dumping {path}\n")
        if suffix in (".txnindex", ".snapshot"):
            _dump_rows(path, of_producers=suffix == ".snapshot")
            continue
        if suffix not in (".log", ".index", ".timeindex"):
            sys.stderr.write(f"Ignoring unknown file {path}\n")
            continue
        if suffix == ".log":
            _dump_log(path, parsed)
        elif checks and _segment_of(path) in gaps:
            sys.stdout.write(f"{path} cannot be checked before the write journal is replayed.\n")
        elif checks:
            _check_index(path, tells_sound=parsed.has("index-sanity-check"))
        else:
            _dump_index(path, of_times=suffix == ".timeindex")
    return 0


def _segment_of(path: str) -> str:
    return os.path.splitext(path)[0] + ".log"


def _dump_rows(path: str, *, of_producers: bool) -> None:
    from raftkafka.model.errors import CorruptionError
    from raftkafka.operations.text_formats.segments import text_of
    from raftkafka.operations.text_formats.transactions import aborted_rows, producer_rows

    try:
        for row in (producer_rows if of_producers else aborted_rows)(path, read_bounded(path, BULK)):
            sys.stdout.write(f"{text_of(row)}\n")
    except CorruptionError as error:
        sys.stderr.write(f"{error}\n")


def _dump_index(path: str, *, of_times: bool) -> None:
    from raftkafka.operations.text_formats.segments import base_offset_of
    from raftkafka.storage.segment import inspection

    base_offset = base_offset_of(path)
    content = read_bounded(path, BULK)
    if of_times:
        for timestamp, relative in inspection.time_entries(content):
            sys.stdout.write(f"timestamp: {timestamp} offset: {base_offset + relative}\n")
    elif not content:
        sys.stdout.write(f"{path} is empty.\n")
    else:
        for relative, position in inspection.offset_entries(content):
            sys.stdout.write(f"offset: {base_offset + relative} position: {position}\n")


def _check_index(path: str, *, tells_sound: bool) -> None:
    from raftkafka.operations.text_formats.segments import verified

    checked = verified(_segment_of(path), deep=False)
    problems = [problem for file, _, problem in checked.problems if file == path]
    sys.stdout.write("".join(f"{path}: {each}\n" for each in problems))
    if path.endswith(".index") and not os.path.getsize(path):
        sys.stdout.write(f"{path} is empty.\n")
    elif tells_sound and not problems:
        sys.stdout.write(f"{path} passed sanity check.\n")


def _dump_log(path: str, parsed: Parsed) -> None:
    from raftkafka.operations.text_formats.segments import base_offset_of, java_text, record_fields
    from raftkafka.storage.segment import inspection

    base_offset = base_offset_of(path)
    sys.stdout.write(f"Log starting offset: {base_offset}\n")
    decodes = parsed.has(_TRANSACTIONS)
    with_data = decodes or parsed.has("print-data-log")
    bare = with_data and parsed.has("skip-record-metadata")
    most = parsed.number("max-bytes")
    with mapped(path) as content:
        for each in inspection.batches(content, base_offset=base_offset):
            size = 1 if isinstance(each, inspection.Damage) else each.header.batch_size
            if most is not None and each.position + size > most:
                break
            if isinstance(each, inspection.Damage):
                sys.stdout.write(
                    f"Found {len(content) - each.position} invalid bytes at the end of {os.path.basename(path)}\n"
                )
                break
            sys.stdout.write(_batch_line(each) + "\n")
            if each.problem is None and (with_data or parsed.has("deep-iteration")):
                for record in _records(content, each):
                    parts = [] if bare else [java_text(record_fields(record, each.header))]
                    if with_data or each.header.is_control:
                        parts += _data(record, each.header, decodes=decodes)
                    sys.stdout.write(f"| {' '.join(parts)}\n")


def _records(content: memoryview, seen: Seen) -> list[Record]:
    """A batch that its producer sent malformed does not end the dump."""
    from raftkafka.model.errors import ApiError, CorruptionError
    from raftkafka.record.iterate import decode_records

    try:
        return decode_records(content, seen.position)
    except (ApiError, CorruptionError) as error:
        sys.stderr.write(f"The records of the batch at offset {seen.header.base_offset} cannot be read: {error}\n")
        return []


def _batch_line(seen: Seen) -> str:
    from raftkafka.operations.text_formats.segments import batch_fields, java_text
    from raftkafka.record.compression import CODECS
    from raftkafka.record.rewrite import delete_horizon_ms

    fields = batch_fields(seen, valid=seen.problem is None)
    if seen.header.compression not in CODECS.values():
        fields["compresscodec"] = "unknown"
    horizon_ms = delete_horizon_ms(seen.header)
    horizon = "OptionalLong.empty" if horizon_ms is None else f"OptionalLong[{horizon_ms}]"
    return java_text(fields).replace(" position: ", f" deleteHorizonMs: {horizon} position: ")


def _data(record: Record, header: BatchHeader, *, decodes: bool) -> list[str]:
    """Key and value as text, each where there is one, or the marker of a transaction."""
    from raftkafka.operations.text_formats.transactions import marker, state_texts

    if header.is_control:
        return [f"{name}: {value}" for name, value in marker(record).items()]
    if decodes:
        return [f"{name}: {text}" for name, text in state_texts(record).items()]
    given = {"key": record.key, "payload": record.value}
    return [f"{name}: {text.decode(errors='replace')}" for name, text in given.items() if text is not None]
