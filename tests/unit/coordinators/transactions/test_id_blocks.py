"""Which block of producer ids a broker may use."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.transactions.producer_ids import ProducerIds
from raftkafka.metadata.links import PRODUCER_ID_RANGE
from raftkafka.model.api.producers import AllocateProducerIdsResponse
from raftkafka.model.errors import ApiError, ErrorCode


class Controller:
    """Allocates blocks of three ids from `next_free` on, or raises `error`."""

    def __init__(self):
        self.next_free, self.error = 0, None
        self.ids = ProducerIds(
            node_id=1, broker_epoch=lambda: 5, channel=self, timeout_s=1, next_free=lambda: self.next_free
        )

    async def ask(self, request, *, timeout_s):
        await asyncio.sleep(0.01)
        if self.error is not None:
            raise self.error
        self.next_free += 3
        return AllocateProducerIdsResponse(producer_id_start=self.next_free - 3, producer_id_len=3)


async def test_a_block_is_given_up_once_the_controller_has_left_its_range():
    """A link has left that range to the producers of its source."""
    controller = Controller()
    assert await controller.ids.take() == 0
    controller.next_free = PRODUCER_ID_RANGE - 1
    assert await controller.ids.take() == 1
    controller.next_free = PRODUCER_ID_RANGE
    assert await controller.ids.take() == PRODUCER_ID_RANGE


async def test_an_unexpected_failure_is_reported_and_the_producer_retries(failed_tasks):
    controller = Controller()
    controller.error = KeyError()
    with pytest.raises(ApiError, match="UNKNOWN_SERVER_ERROR") as raised:
        await asyncio.wait_for(controller.ids.take(), 1)
    assert (raised.value.code, failed_tasks) == (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, [TaskKind.PRODUCER_IDS])
    controller.error = None
    assert await controller.ids.take() == 0
