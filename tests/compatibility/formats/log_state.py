"""The state of a log directory, and the file that names its owner."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import Any, Final

from raftkafka.storage.directory import state_format
from raftkafka.storage.directory.identity import DirectoryIdentity, decode_identity, encode_identity
from raftkafka.storage.directory.state import DirectoryState, ExpectedJournal, LogState, SegmentState
from raftkafka.storage.journal.voids import Void
from raftkafka.storage.replica.epochs import EpochEntry
from tests.compatibility.formats.kinds import Format

_SEQUENCE: Final = 5_000_000_000
_JOURNAL_ID: Final = b"a journal's id.."
_IDENTITY: Final = DirectoryIdentity(cluster_id="a-cluster", broker_id=70_001, directory_id=b"a directory's id")
_UNSYNCED: Final = replace(_IDENTITY, unsynced=True)
_LOG: Final = LogState(
    topic_id=b"a topic's id....",
    since=5_000_000_001,
    start=5_000_000_002,
    recovery_point=5_000_000_005,
    high_watermark=5_000_000_006,
    cleaned_until=5_000_000_003,
    durable_end=5_000_000_007,
    epochs=(EpochEntry(3, 5_000_000_002), EpochEntry(70_002, 5_000_000_004)),
    segments=(SegmentState(5_000_000_000, 5_000_000_004, 70_003, 1_700_000_000_000, 0xFEDC_BA98),),
    is_sparse=True,
    voids=(Void(5_000_000_008, 5_000_000_004, 70_004, (1 << 63) - 1),),
    voided_journal=_JOURNAL_ID,
    doubt='"/d\u00e4ta"\nis damaged',
    is_final=True,
)


def _histories() -> dict[str, Any]:
    """Each is the state of the directory and its logs in the snapshot, and then after each further line."""
    unset = [field for field, default in LogState._field_defaults.items() if getattr(_LOG, field) == default]
    assert not unset, f"the sample of a log needs a value for {unset}"
    running = DirectoryState(_UNSYNCED, journal=ExpectedJournal(_JOURNAL_ID, 5_000_000_008, 5_000_000_009, 70_005))
    name, new = ("a.topic-1", 70_006), LogState(b"another topic...", durable_end=0)
    return {
        "No logs": [(DirectoryState(_IDENTITY), {})],
        "Logs that change, go and come back, and a clean stop": [
            (running, {name: _LOG, ("only-named", 0): LogState()}),
            (running, {name: _LOG._replace(start=5_000_000_004, segments=(), voids=(), doubt="")}),
            (running, {}),
            (DirectoryState(_IDENTITY, clean_epoch=5_000_000_010), {name: new}),
        ],
    }


def _write_history(history: list[Any]) -> bytes:
    content = state_format.encode_snapshot(_SEQUENCE, *history[0])
    for sequence, ((former, before), (directory, after)) in enumerate(pairwise(history), _SEQUENCE + 1):
        changes = [(name, before.get(name), after.get(name)) for name in before | after]
        content += state_format.encode_line(sequence, sequence - 1, None if directory == former else directory, changes)
    return content


def _read_history(content: bytes, like: list[Any]) -> list[Any]:
    lines = content.splitlines(keepends=True)
    files = [b"".join(lines[: len(lines) - later]) for later in reversed(range(len(like)))]
    states = [state_format.decode(each, "log-state") for each in files]
    assert states[0].sequence == _SEQUENCE
    return [(each.directory, each.logs) for each in states]


FORMATS: Final = (
    Format(
        name="log-state",
        head="The state of a log directory (log-state, log-state.copy): a snapshot, and the changes after it",
        effect="an upgraded node takes its logs for damaged or lost, or serves deleted records",
        more=_histories,
        write=_write_history,
        read=_read_history,
        names={
            each.__name__: each
            for each in (DirectoryIdentity, DirectoryState, EpochEntry, ExpectedJournal, LogState, SegmentState, Void)
        },
    ),
    Format(
        name="meta-properties",
        head="The owner of a log directory (meta.properties), and whether the directory has a state file",
        effect="a node refuses its own log directory",
        more=lambda: {"Version 1": (_UNSYNCED, False), "Version 2": (_IDENTITY, True)},
        write=lambda value: encode_identity(value[0], has_state_file=value[1]),
        read=lambda content, _: decode_identity(content, "logs"),
        names={"DirectoryIdentity": DirectoryIdentity},
    ),
)
