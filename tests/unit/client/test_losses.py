"""Each failed record reaches the program once."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import ApiError, ErrorCode, RecordsLostError, losses
from raftkafka.client.losses import Loss, Losses

REFUSAL = ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "no right")


def loss(total, *, handled=0, error=REFUSAL):
    made = Loss(error, total)
    made.handled.update(range(handled))
    return made


def losses_of(*given):
    made = Losses()
    for each in given:
        made.add(each)
    return made


def test_the_error_counts_the_unhandled_records_and_names_their_first_cause():
    handled, unexpected = loss(2, handled=2, error=KeyError()), ValueError("x")
    assert (losses_of(handled).error(), losses_of(handled).report()) == (None, None)
    for given, code, cause, text in (
        ([loss(1)], REFUSAL.code, REFUSAL, "1 record was not acknowledged: no right"),
        (
            [handled, loss(3, handled=1, error=unexpected), loss(4)],
            ErrorCode.INVALID_RECORD,
            unexpected,
            "6 records were not acknowledged: ValueError('x')",
        ),
    ):
        for error in (losses_of(*given).error(), losses_of(*given).report()):
            assert (error.code, error.__cause__, error.message, error.count) == (code, cause, text, int(text[0]))


def test_a_loss_is_reported_once_and_still_stands():
    known = losses_of(loss(1))
    assert (known.report().count, known.report(), known.error().count) == (1, None, 1)
    known.add(loss(2))
    assert (known.error().count, known.report().count) == (3, 2)


def test_old_losses_become_one_sum_without_those_that_the_program_knows(monkeypatch):
    monkeypatch.setattr(losses, "LOSSES_MAX", 3)
    known, old = losses_of(loss(1)), loss(4)
    known.report()
    for each in (loss(2, handled=2, error=KeyError()), old, loss(8), loss(16), loss(32)):
        known.add(each)
    old.handled.add(0)
    known.add(loss(64))
    old.handled.add(1)  # too late
    error = known.report()
    assert (error.count, error.__cause__) == (3 + 8 + 16 + 32 + 64, REFUSAL)
    assert losses_of(*[loss(1, handled=1) for _ in range(7)]).error() is None


@pytest.mark.parametrize("kind", [KeyError, asyncio.CancelledError, SystemExit])
def test_a_loss_is_a_note_on_the_exception_that_ends_the_program(kind, caplog):
    known, ending = losses_of(loss(1)), kind()
    for _ in range(2):
        known.raise_at_end(ending)
    assert ending.__notes__ == ["RecordsLostError: TOPIC_AUTHORIZATION_FAILED: 1 record was not acknowledged: no right"]
    assert [each.levelname for each in caplog.records] == ["ERROR"]


def test_a_good_end_raises_every_unseen_loss_once(caplog, monkeypatch):
    monkeypatch.setattr(losses, "LOSSES_MAX", 2)
    known = losses_of(loss(2, handled=1), loss(2), loss(4), loss(8), loss(16))
    with pytest.raises(RecordsLostError, match="31 records"):
        known.raise_at_end(None)
    known.raise_at_end(None)
    assert not caplog.records
