"""How an exception becomes a `Failure`, and how that travels to the broker."""

from __future__ import annotations

import json

import pytest

from raftkafka.client import RejectRecord
from raftkafka.client.share import holdings
from raftkafka.client.share.verdicts import failure_of
from raftkafka.model.api.share_fetch import AcknowledgeType, Failure
from tests.unit.client.share.world import FAILURE, World


class UnprintableError(Exception):
    def __str__(self):
        raise ValueError


def explained(sent):
    rows = sent.request.partitions
    return [(each.first_offset, each.failure) for row in rows for each in row.acknowledgements if each.failure]


@pytest.mark.parametrize(
    ("error", "kind", "text"),
    [
        (KeyError("price"), "KeyError", "'price'"),
        (RejectRecord(), "RejectRecord", ""),
        (json.JSONDecodeError("bad", "", 0), "json.decoder.JSONDecodeError", "bad: line 1 column 1 (char 0)"),
        (OSError("file \udcff"), "OSError", "file ?"),
        (ValueError("한" * 1_000), "ValueError", "한" * 341),
        (UnprintableError(), f"{__name__}.UnprintableError", "<exception str() failed>"),
    ],
    ids=["built in", "rejection", "module", "surrogate", "long", "unprintable"],
)
def test_any_exception_has_a_failure_that_can_be_sent(error, kind, text):
    assert failure_of(error) == Failure(type=kind, text=text)


def test_a_rejection_takes_its_failure_along():
    world = World()
    world.produce(0)
    world.flow()
    (job,) = world.running
    world.finish(job, AcknowledgeType.REJECT)
    world.advance(1)
    assert (world.logs[0][0].outcome, job.lot.is_reserved) == (AcknowledgeType.REJECT, True)
    assert [each for sent in world.sent for each in explained(sent)] == [(0, FAILURE)]


def test_a_release_that_has_waited_takes_its_failure_along():
    world = World(redelivery_delay_ms=1_000)
    world.produce(0)
    world.flow()
    world.finish(*world.running, AcknowledgeType.RELEASE)
    world.advance(2)
    assert [each for sent in world.sent for each in explained(sent)] == [(0, FAILURE)]


def test_failures_beyond_the_limit_go_with_later_requests(monkeypatch):
    monkeypatch.setattr(holdings, "FAILURES_MAX", 2)
    world = World(partitions=2, concurrency=8)
    world.produce(0, 4)
    world.produce(1, 4)
    world.flow()
    for job in list(world.running):
        world.jobs.finish(job, AcknowledgeType.REJECT, world.now, FAILURE)
    world.step()
    world.advance(1)
    assert [count for sent in world.sent if (count := len(explained(sent)))] == [2] * 4
    assert {each.outcome for each in world.entries().values()} == {AcknowledgeType.REJECT}
