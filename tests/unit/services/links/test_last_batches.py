"""Before a promotion opens a topic, the source must have the last batch of each of its logs."""

from __future__ import annotations

import pytest

from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ErrorCode
from raftkafka.record.copying import STAND_IN_SEQUENCE
from raftkafka.record.header import LENGTH_OVERHEAD
from raftkafka.services.links.controller.promotion.preconditions import REREAD_BYTES, REREAD_S
from tests.unit.services.links.standby import UNTOLD, Standby, final, header, ours, refusal, theirs

COPYING, STOPPED = MirrorState.COPYING, MirrorState.STOPPED
OTHER_BATCH = header(crc=2, max_timestamp=6)


async def test_another_last_batch_at_the_source_stops_its_topic():
    here = Standby()
    theirs(last=OTHER_BATCH)(here)
    assert (await refusal(here.promote())).code is ErrorCode.POLICY_VIOLATION
    assert (here.states, "offset 9" in here.mirror().reason) == ((STOPPED, COPYING), True)


@pytest.mark.parametrize(
    ("our_batch", "their_batch"),
    [
        (header(), None),
        (header(), header(base_offset=10, crc=2)),
        (
            header(base_offset=8, last_offset_delta=1, records_count=2),
            header(base_offset=8, last_offset_delta=1, crc=2),
        ),
        (header(base_sequence=STAND_IN_SEQUENCE), OTHER_BATCH),
        (b"", OTHER_BATCH),
    ],
    ids=["removed", "a later one comes first", "compacted", "written by the link", "none here"],
)
async def test_what_compaction_has_done_to_a_last_batch_is_no_difference(our_batch, their_batch):
    here = Standby()
    final(last_batch=our_batch)(here)
    theirs(last=their_batch)(here)
    assert (await here.promote()).waiting_for is None


async def test_a_batch_that_its_leader_has_just_compared_is_read_again_only_within_a_size_and_a_time():
    async def is_read(*, size_bytes, delay_s=0.0, since_then=lambda _: None):
        here = Standby()
        here.finals["orders", 0]["last_batch"] = header(batch_length=REREAD_BYTES // 2 - LENGTH_OVERHEAD)
        final(last_batch=header(batch_length=size_bytes - LENGTH_OVERHEAD))(here)
        theirs(last=UNTOLD)(here)
        here.source.faults["first_batches"] = delay_s
        here.meanwhile["sealed"] = since_then
        return "its leader has moved" in ((await here.promote("orders")).waiting_for or "")

    assert await is_read(size_bytes=REREAD_BYTES // 2)
    assert not await is_read(size_bytes=REREAD_BYTES // 2 + 1)
    assert not await is_read(size_bytes=100, delay_s=2 * REREAD_S)
    assert await is_read(size_bytes=2 * REREAD_BYTES, delay_s=2 * REREAD_S, since_then=ours(high_watermark=11))


async def test_a_topic_that_an_earlier_attempt_has_left_sealed_has_its_unverified_batch_compared():
    here = Standby()
    here.mark(state=MirrorState.PROMOTING)
    for change in (
        ours(is_verified=False),
        final(last_batch=header(batch_length=REREAD_BYTES)),
        theirs(last=OTHER_BATCH),
    ):
        change(here)
    await refusal(here.promote())
    assert here.states == (STOPPED, COPYING)
