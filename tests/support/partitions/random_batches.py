"""Random batches and log settings, and the state of a log."""

from __future__ import annotations

from crc32c import crc32c
from hypothesis import strategies as st

from raftkafka.record.build import encode_records
from raftkafka.record.compression import compress
from raftkafka.record.header import CRC_START, TRANSACTIONAL, set_attributes
from raftkafka.storage.replica.producer_entry import SEQUENCE_MAX

NOW_MS = 1_000
CONFIGS = st.fixed_dictionaries(
    {},
    optional={
        "segment_bytes": st.sampled_from([150, 2_000]),
        "segment_ms": st.just(300),
        "segment_jitter_ms": st.just(100),
        "index_interval_bytes": st.sampled_from([0, 200]),
        "index_size_max_bytes": st.sampled_from([48, 120]),
        "message_max_bytes": st.just(130),
        "timestamp_before_max_ms": st.just(400),
        "timestamp_after_max_ms": st.just(400),
        "cleanup_policy": st.just("compact"),
        "timestamp_type": st.sampled_from(["CreateTime", "CreateTime", "LogAppendTime"]),
        "repacks_by": st.sampled_from([0, 0, 1]),
    },
)


def random_batch(rng, table):
    """Mostly the next batch of one of three producers."""
    producer_id = rng.randrange(-1, 3)
    known = table.entries.get(producer_id)
    epoch, sequence = (
        (0, rng.choice([0, SEQUENCE_MAX - 5])) if known is None else (known.epoch, known.last_sequence + 1)
    )
    if rng.random() < 0.1:
        epoch, sequence = rng.choice([(epoch + 1, 0), (max(0, epoch - 1), sequence), (epoch, sequence - 1)])
    base_ms = -1 if rng.random() < 0.05 else rng.randrange(550, 1_450)
    records = [
        (None if rng.random() < 0.05 else b"k", bytes(rng.randrange(30)), base_ms + at * (base_ms > 0), ())
        for at in range(rng.randint(1, 3))
    ]
    numbered = {"producer_id": producer_id, "producer_epoch": epoch, "base_sequence": sequence & SEQUENCE_MAX}
    batch = encode_records(records, **(numbered if producer_id >= 0 else {}))
    if rng.random() < (0.9 if table.has_open(producer_id) else 0.1):
        set_attributes(batch, 0, TRANSACTIONAL)
    return compressed(batch, rng.randint(1, 4)) if rng.random() < 0.2 else batch


def compressed(batch, codec):
    packed = batch[:61] + compress(codec, batch[61:])
    packed[8:12] = (len(packed) - 12).to_bytes(4)
    packed[22] |= codec
    packed[17:CRC_START] = crc32c(packed[CRC_START:]).to_bytes(4)
    return packed


def damage(rng, batch):
    batch[rng.randrange(len(batch))] ^= 1 << rng.randrange(8)
    if rng.random() < 0.7:
        batch[17:CRC_START] = crc32c(batch[CRC_START:]).to_bytes(4, "big")


def state(log):
    table = log.producers
    segments = [
        (
            (each.base_offset, each.next_offset, each.size, each.until_index_bytes, each.first_timestamp),
            (each.max_timestamp, each.max_timestamp_offset, each.created_ms, each.last_append_ms),
            each.index is not None and (each.index.encode(), each.time_index.encode()),
        )
        for each in log._segments
    ]
    active = log._segments.active
    return (
        (log.log_end_offset, log.epochs.entries(), log._segments.sparse, log.aborted.between(0, 1 << 62)),
        (
            table.end,
            [*table.packed.items()],
            [*table.undo],
            table.until_checkpoint,
            table._checkpoints,
            table.undecided,
        ),
        (segments, active.opened().read(0, active.size)),
    )
