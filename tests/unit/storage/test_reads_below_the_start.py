"""A read that the log start overtakes is out of range, and is not taken for damage."""

import pytest

from raftkafka.model.errors import ApiError, ErrorCode


async def test_a_start_that_passes_a_waiting_read_and_its_epoch_is_no_damage(logs):
    disk = logs.disk()
    log = await logs.open(disk)
    for epoch in (0, 0, 1):
        logs.append(log, b"value", epoch=epoch)

    async def raise_start():
        log.cleanup.advance_log_start(2)

    disk.on_read_cold = raise_start
    with pytest.raises(ApiError) as refused:
        await log.reads.read_cold(1, max_bytes=1 << 20, end=3)

    assert refused.value.code is ErrorCode.OFFSET_OUT_OF_RANGE
