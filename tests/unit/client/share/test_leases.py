"""Stories of a worker whose job is serial."""

from __future__ import annotations

import pytest

from raftkafka.client.share.lots import LEASE_PART
from raftkafka.model.api.share_fetch import AcknowledgeType
from raftkafka.model.job_keys import SERIAL_HEADER
from raftkafka.record.build import encode_records
from tests.unit.client.share.model import LOCK_S, Entry
from tests.unit.client.share.world import HOLD_S, World

LEASE_S = LOCK_S * LEASE_PART


def with_serial_record(**settings) -> World:
    world = World(**settings)
    world.logs[0].append(Entry(0, bytes(encode_records([(b"key", b"job", 0, [(SERIAL_HEADER, b"")])]))))
    return world


def running(**settings):
    world = with_serial_record(**settings)
    world.flow()
    return world, *world.running


def test_renewals_extend_the_lease():
    world, job = running()
    world.advance(HOLD_S - 0.1)
    assert not job.is_cancelled


@pytest.mark.parametrize("choice", ["always", "never"])
def test_a_job_is_cancelled_before_its_lock_ends(choice):
    world, job = running(cancel_overdue=choice)
    world.nodes[0].is_silent = True
    world.advance(LEASE_S - 0.01)
    assert not job.is_cancelled
    world.advance(0.02)
    assert world.jobs.deadlines.lapsed == [job]
    assert job.is_cancelled


def test_a_refused_renewal_extends_no_lease():
    world, job = running()
    world.nodes[0].logs.clear()
    world.advance(LEASE_S + 0.01)
    assert job.is_cancelled


def test_a_late_confirmation_counts_from_its_request():
    world, job = running()
    world.nodes[0].is_silent = True
    world.advance(LOCK_S / 2)
    world.nodes[0].is_silent = False
    world.flow()
    assert job.lot.leases[0] == pytest.approx(world.now - LOCK_S / 6 + LEASE_S)


def test_a_record_that_arrives_late_does_not_start():
    world = with_serial_record()
    while not world.held():
        world.nodes[0].serve(world.now)
        if not world.held() and world.nodes[0].responses:
            world.respond(world.nodes[0])
    world.now += LOCK_S / 2
    world.flow()
    assert ((0, 0), AcknowledgeType.RETURN) in world.acknowledged()
    assert world.started == [(0, 0)]


@pytest.mark.parametrize(
    ("choice", "verdict"), [("always", AcknowledgeType.RELEASE), ("never", AcknowledgeType.ACCEPT)]
)
def test_an_overdue_job_keeps_its_record_until_its_handler_ends(choice, verdict):
    world, job = running(cancel_overdue=choice)
    world.advance(6 * HOLD_S)
    assert job.is_overdue
    assert {kind for _, kind in world.acknowledged()} == {AcknowledgeType.START, AcknowledgeType.RENEW}
    world.finish(job)
    world.advance(0.1)
    assert ((0, 0), verdict) in world.acknowledged()
