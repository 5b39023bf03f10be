"""Small files of log directories: offset checkpoints, leader epochs, producer snapshots."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.producers import state as producer_state
from raftkafka.storage.replica.epochs import EpochEntry, EpochHistory
from raftkafka.storage.replica.producer_entry import ProducerEntry, Written, pack
from raftkafka.storage.replica.producers import ProducerTable
from tests.compatibility.formats.kinds import Format

_LOG_END: Final = 5_000_000_100


def _producers() -> dict[str, Any]:
    """Sequences and offsets count the same records, so the sample has to be consistent."""
    batches = [
        Written(70_001 + at, 70_004 + at, 5_000_000_010 + at, 5_000_000_013 + at, 5_000_000_050 + at) for at in (0, 4)
    ]
    one = Written(2_147_483_646, 1, 5_000_000_020, 5_000_000_023, 5_000_000_060)
    return {
        "Producers": {
            5_000_000_001: ProducerEntry(301, tuple(batches)),
            5_000_000_002: ProducerEntry(0, (one,)),
        }
    }


def _read_producers(content: bytes, _: Any) -> Any:
    table = producer_state.decode(content, _LOG_END)
    assert table is not None, "the snapshot is refused"
    return dict(table.entries)


FORMATS: Final = (
    Format(
        name="checkpoints",
        head="Offset checkpoints of a log directory: recovery points, high watermarks, log starts, cleaned offsets",
        effect="after an upgrade a node checks all logs again, its high watermarks fall back, and deleted records return",
        more=lambda: {
            "Offsets": {("topic-1", 2): Offset(5_000_000_003), ("topic.with_all", 70_004): Offset(0)},
            "No offsets": {},
        },
        write=checkpoint.encode,
        read=lambda content, _: checkpoint.decode(content),
        names={},
    ),
    Format(
        name="leader-epochs",
        head="Leader epochs of a log (leader-epoch-checkpoint)",
        effect="a follower cannot find where its log differs from the leader's",
        more=lambda: {
            "Epochs": (EpochEntry(LeaderEpoch(3), Offset(0)), EpochEntry(LeaderEpoch(70_005), Offset(5_000_000_004)))
        },
        write=lambda entries: EpochHistory(entries).encode(),
        read=lambda content, _: EpochHistory.decode(content).entries(),
        names={"EpochEntry": EpochEntry},
    ),
    Format(
        name="producers",
        head="Producer snapshots of a log (*.snapshot)",
        effect="records that a producer sends again after an upgrade are stored twice",
        more=_producers,
        write=lambda entries: producer_state.encode(
            ProducerTable(_LOG_END, zip(entries, map(pack, entries.values()), strict=True))
        ),
        read=_read_producers,
        names={"ProducerEntry": ProducerEntry, "Written": Written},
    ),
)
