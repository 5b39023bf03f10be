"""A receipt behaves like any other future, whenever it is first used."""

from __future__ import annotations

from concurrent.futures import Future, InvalidStateError, as_completed, wait

import pytest

from raftkafka.client.producer.receipt import Receipt
from raftkafka.client.types import RecordMetadata
from tests.unit.tracing import traced_by

METADATA = RecordMetadata("t", 0, 7, 0)


@pytest.mark.parametrize("is_used_early", [True, False])
def test_a_receipt_is_an_ordinary_future(is_used_early):
    receipt, seen = Receipt(), []
    if is_used_early:
        receipt.add_done_callback(seen.append)
        assert wait([receipt], 0).not_done == {receipt}
    receipt.succeed(METADATA)
    receipt.add_done_callback(seen.append)
    assert seen == [receipt] * (1 + is_used_early)
    assert (receipt.done(), receipt.exception(0), receipt.result(0)) == (True, None, METADATA)
    assert list(as_completed([receipt], 0)) == [receipt]
    assert not hasattr(receipt, "no_such_field")
    with pytest.raises(InvalidStateError):
        receipt.set_result(METADATA)


def test_a_result_that_is_only_read_needs_no_lock():
    receipt = Receipt()
    receipt.succeed(METADATA)
    assert receipt.result() == METADATA
    assert not vars(receipt).keys() & vars(Future()).keys()


def interleaved(first, second, step: int) -> bool:
    """Run `second` before a line of the receipt's code in `first`, as another thread may. False if it ran at the end."""
    left = step

    def trace(frame, event, _):
        nonlocal left
        if frame.f_code.co_filename != Receipt.succeed.__code__.co_filename:
            return None
        if event == "line" and (left := left - 1) == 0:
            second()
        return trace

    with traced_by(trace):
        first()
    if left > 0:
        second()
    return left <= 0


@pytest.mark.parametrize("order", [1, -1], ids=["result interrupted", "first use interrupted"])
def test_a_callback_runs_once_wherever_the_result_meets_the_first_use(order):
    def meet(step: int) -> bool:
        receipt, seen = Receipt(), []
        actions = [lambda: receipt.succeed(METADATA), lambda: receipt.add_done_callback(seen.append)]
        was_interrupted = interleaved(*actions[::order], step)
        assert (seen, receipt.done(), receipt.result(0)) == ([receipt], True, METADATA)
        return was_interrupted

    assert next(step for step in range(1, 100) if not meet(step)) > 1
