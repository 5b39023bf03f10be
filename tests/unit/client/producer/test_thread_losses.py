"""Which thread learns of a loss of a `BlockingProducer`."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from raftkafka.client import losses as limits
from raftkafka.client.outputs import Outputs
from raftkafka.client.producer.receipt import Receipt
from raftkafka.client.producer.thread_losses import ThreadLosses
from raftkafka.client.types import RecordMetadata, RecordsLostError
from raftkafka.model.errors import ApiError, ErrorCode


def refusal() -> ApiError:
    return ApiError(ErrorCode.MESSAGE_TOO_LARGE)


def lose(losses, error=None, *, outputs=(), is_owed=False) -> Receipt:
    receipt = Receipt()
    receipt.fail(losses.loss_for(error or refusal(), losses.sender(), dict.fromkeys(outputs, 0), is_owed=is_owed))
    return receipt


def flushed(losses) -> int:
    error = losses.take_for_flush().report()
    return 0 if error is None else error.count


def ended(losses) -> int:
    try:
        losses.take_for_end().raise_at_end(None)
    except RecordsLostError as error:
        return error.count
    return 0


class Thread(ThreadPoolExecutor):
    def __init__(self) -> None:
        super().__init__(1)

    def __call__(self, work, *arguments, **named):
        return self.submit(work, *arguments, **named).result()


@pytest.fixture
def losses():
    return ThreadLosses()


@pytest.fixture
def threads():
    with ExitStack() as stack:
        yield [stack.enter_context(Thread()) for _ in range(3)]


def test_threads_that_share_a_batch_each_get_their_own_records(losses, threads):
    first, second, bystander = threads
    error = refusal()
    for thread in (first, second, first):
        thread(lose, losses, error)
    losses.sender()
    bystander(losses.sender)
    assert (flushed(losses), bystander(flushed, losses)) == (0, 0)
    assert [each(flushed, losses) for each in (second, first, second, first)] == [1, 2, 0, 0]
    assert ended(losses) == 0


@pytest.mark.parametrize("report", [flushed, ended])
def test_an_idle_main_thread_and_the_end_get_all_losses_without_taking_them(losses, threads, report):
    for thread in threads:
        thread(lose, losses)
    assert [report(losses), report(losses)] == [3, 0]
    assert [threads[0](flushed, losses), threads[0](flushed, losses)] == [1, 0]
    threads[1].shutdown()
    assert flushed(losses) == ended(losses) == 0


def test_a_thread_that_only_flushes_gets_the_losses_of_the_others(losses, threads):
    lose(losses)  # as before `await asyncio.to_thread(producer.flush)`
    threads[0](lose, losses)
    assert [threads[1](flushed, losses), threads[1](flushed, losses)] == [2, 0]
    assert [flushed(losses), threads[0](flushed, losses)] == [1, 1]


def test_any_flush_reports_an_ended_thread_once(losses, threads):
    threads[0](lose, losses)
    threads[0].shutdown()
    threads[1](losses.sender)
    assert [each(flushed, losses) for each in threads[1:]] == [1, 0]


def test_any_flush_reports_the_records_of_callbacks(losses, threads):
    threads[0](losses.share_this_thread)
    threads[0](lose, losses)
    assert threads[1](flushed, losses) == 1


def test_a_batch_that_was_reported_while_it_failed_is_reported_again(losses):
    error = refusal()
    for _ in range(2):
        lose(losses, error)
        assert flushed(losses) == 1


def test_a_loss_that_a_consumer_has_raised_does_not_fail_the_next_job_of_its_thread(losses):
    outputs = Outputs()
    lose(losses, outputs=(outputs,))
    assert outputs.losses.report().count == 1
    assert flushed(losses) == 0


def test_a_consumer_that_may_be_unrelated_takes_no_loss_from_its_thread(losses):
    outputs = Outputs()
    lose(losses, outputs=(outputs,), is_owed=True)
    assert outputs.losses.report().count == 1
    assert [flushed(losses), flushed(losses)] == [1, 0]


@pytest.mark.parametrize("report", [flushed, ended])
def test_the_rest_of_a_failure_that_was_seen_is_raised(losses, report):
    error = refusal()
    receipts = [lose(losses, error) for _ in range(3)]
    receipts[0].exception()
    assert report(losses) == 2


def test_a_failure_after_a_timeout_is_reported(losses):
    receipt = Receipt()
    with pytest.raises(TimeoutError):
        receipt.result(0)
    receipt.fail(losses.loss_for(refusal(), losses.sender(), {}))
    assert flushed(losses) == 1


def test_old_losses_are_summed_for_each_living_thread(monkeypatch, threads):
    monkeypatch.setattr(limits, "LOSSES_MAX", 3)
    losses = ThreadLosses()
    threads[0](lose, losses)
    assert flushed(losses) == 1
    for _ in range(30):
        threads[1](lose, losses)
        with Thread() as short:
            short(lose, losses)
    assert len(losses._losses) < 12
    threads[2](losses.sender)
    assert [threads[each](flushed, losses) for each in (2, 1, 0)] == [30, 30, 1]
    assert ended(losses) == 0


def test_a_receipt_gives_no_result_before_it_is_done():
    class Interrupted(Receipt):
        def set_result(self, result):
            with pytest.raises(TimeoutError):  # as another thread may ask at this moment
                self.result(0)
            super().set_result(result)

    receipt, metadata = Interrupted(), RecordMetadata("t", 0, 0, 0)
    assert not receipt.done()
    receipt.succeed(metadata)
    assert receipt.result(0) == metadata
