"""`rk backup verify` names each damaged object, the restore points that need it, and the newest one that is sound."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.model.api.backup import VerifyBackup
from raftkafka.model.errors import ErrorCode
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.controller import verification
from raftkafka.services.backup.controller.verification import VERIFICATIONS_MAX, Verifications
from raftkafka.storage.backup import points
from tests.unit.services.backup.controlled import OWN, refusal
from tests.unit.services.backup.saved_logs import PREFIX, Saved, batch


class Verifying(Saved):
    """`replaced` has the objects that the rounds are asked to upload again."""

    def __init__(self, prefix=PREFIX):
        super().__init__(prefix)
        self.verifications = Verifications(self.context, self)
        self.replaced = set()
        self.rounds = SimpleNamespace(replace_damaged=lambda _, names: self.replaced.update(names))

    def keep(self, *trails, partial=()):
        """The n-th restore point has the time n."""
        for number, each in enumerate(trails, 1):
            self.lost.add(number, "orders", trails={"orders": each}, is_complete=number not in partial)

    def sliding(self, **fields):
        """Three restore points. The n-th has the objects n - 1 and n of the log."""
        log = self.log(count=4)
        parts = [log._replace(start=10 * at, end=10 * at + 20, rows=log.between(at, at + 2)) for at in range(3)]
        self.keep(*parts, **fields)
        return log

    async def verify(self, verify_id="id", **fields):
        return await self.verifications.progress(VerifyBackup(verify_id=verify_id, **fields), self.rounds)

    def hold(self, name):
        """Reads of this object wait for the event."""

        async def get(wanted, span=None):
            if wanted == name:
                await gate.wait()
            return await usual(wanted, span)

        gate, usual, self.bucket.get = asyncio.Event(), self.bucket.get, get
        return gate


@pytest.fixture
async def here():
    here = Verifying()
    yield here
    await asyncio.gather(*here.verifications.cancel(), return_exceptions=True)


def damage_of(response):
    return [(each.points, each.spared_ms) for each in response.damaged]


# Findings


async def test_a_sound_backup_has_each_object_read_once(here):
    log = here.sliding()
    response = await here.verify()
    assert (response.is_done, response.points, response.checked_points, response.sound_ms) == (True, 3, 3, 3)
    assert (response.checked_bytes, response.damaged, response.cluster_id) == (log.size_from(0), (), f"{PREFIX}-id")


async def test_an_object_spoils_just_the_restore_points_that_need_it():
    for lost, partial, damage, sound_ms in [
        ((0,), (), [(1, 3)], 3),
        ((2,), (), [(2, 1)], 1),
        ((3,), (2,), [(1, 1)], 1),
        ((1, 3), (), [(1, 2), (2, 3)], -1),
        ((2,), (1,), [(2, -1)], -1),
    ]:
        here = Verifying()
        log = here.sliding(partial=partial)
        here.remove(log, *lost)
        response = await here.verify()
        assert (damage_of(response), response.sound_ms) == (damage, sound_ms), (lost, partial)
        assert here.name_of(log, lost[-1]) in response.damaged[0].problem


async def test_a_wrong_checksum_and_a_damaged_restore_point_count_beyond_the_list(here, monkeypatch):
    monkeypatch.setattr(verification, "LISTED_MAX", 1)
    log = here.sliding()
    here.bucket.objects[here.name_of(log, 1)] = batch(10, 1) + batch(15)
    here.lost.damage(3)
    response = await here.verify()
    assert (response.damaged_objects, damage_of(response), response.sound_ms) == (2, [(1, 2)], -1)


async def test_an_extent_without_batches_needs_no_object(here):
    log = here.log(b"", batch(10))
    here.remove(log, 0)
    here.keep(log)
    assert (await here.verify()).sound_ms == 1


async def test_with_a_time_the_check_goes_back_to_the_first_sound_and_complete_restore_point():
    for at_ms, lost, partial, checked, sound_ms in [
        (3, (), (), 1, 3),
        (2, (3,), (), 1, 2),
        (3, (3,), (), 2, 2),
        (3, (3,), (2,), 3, 1),
    ]:
        here = Verifying()
        here.remove(here.sliding(partial=partial), *lost)
        response = await here.verify(at_ms=at_ms)
        assert (response.points, response.sound_ms) == (checked, sound_ms), (at_ms, lost, partial)
    assert (await refusal(here.verify(at_ms=0))).code is ErrorCode.RESOURCE_NOT_FOUND


async def test_a_remote_log_spoils_just_the_restore_points_that_need_its_lost_part():
    for lost, damage in [
        ((1, ".0"), [(2, 4)]),
        ((2, ".0"), [(3, 1)]),
        ((2, ".index"), [(3, 1)]),
        ((3, ".0"), [(2, 2)]),
        ((3, ".manifest"), [(4, -1)]),
    ]:
        here = Verifying()
        log = await here.remote_log()
        here.keep(log._replace(end=2), log._replace(end=4), log._replace(start=2), log._replace(start=2))
        here.remove_remote(*lost)
        assert damage_of(await here.verify()) == damage, lost


async def test_each_block_of_a_remote_log_is_read_once(here):
    log = await here.remote_log()
    here.keep(log, log._replace(start=2))
    size = sum([len(content) for name, content in here.bucket.objects.items() if name.endswith(".0")])
    assert (await here.verify()).checked_bytes == size


async def test_a_restore_point_that_expires_during_the_check_is_no_damage(here):
    log = here.sliding()
    gate = here.hold(here.name_of(log, 0))
    await here.verify()
    here.remove(log, 0)
    newest = here.lost.newest._replace(kept=here.lost.newest.kept[1:])
    name = newest.id.name(PREFIX)
    here.bucket.objects[name] = points.encode(name, newest, points.encode_trails(newest.trails, {}))
    gate.set()
    response = await here.verify()
    assert (response.is_done, response.points, response.damaged) == (True, 2, ())


async def test_only_the_cluster_s_own_backup_in_its_own_store_is_uploaded_again():
    for prefix, is_own, is_replaced in [(OWN, True, True), (OWN, False, False), (PREFIX, True, False)]:
        here = Verifying(prefix)
        here.reader.is_own = is_own
        here.remove(here.sliding(), 3)
        await here.verify()
        assert here.replaced == (set(here.removed) if is_replaced else set()), (prefix, is_own)


# Requests


@pytest.mark.parametrize(("at_ms", "held", "progress"), [(-1, 1, (3, 1)), (3, 3, (1, 0))])
async def test_a_repeated_request_tells_the_progress_and_then_the_result(here, at_ms, held, progress):
    log = here.sliding()
    gate = here.hold(here.name_of(log, held))
    response = await here.verify(at_ms=at_ms)
    assert (response.is_done, (response.points, response.checked_points)) == (False, progress)
    gate.set()
    assert (await here.verify(at_ms=at_ms)).sound_ms == 3
    here.remove(log, 3)
    assert (await here.verify(at_ms=at_ms)).sound_ms == 2, "the id begins a new verification"


async def test_a_store_that_fails_is_an_error_and_no_damage(here):
    name = here.name_of(here.sliding(), 0)
    here.bucket.fails = lambda _, wanted: wanted == name
    with pytest.raises(StoreError, match="no answer"):
        await here.verify()


async def test_an_unexpected_exception_is_no_sound_backup(here, failed_tasks):
    here.sliding()
    here.bucket.fails = lambda *_: 1 / 0
    assert ((await refusal(here.verify())).code, len(failed_tasks)) == (ErrorCode.UNKNOWN_SERVER_ERROR, 1)


async def test_one_verification_too_many_ends_the_oldest(here):
    here.hold(here.name_of(here.sliding(), 3))
    errors = await asyncio.gather(*[refusal(here.verify(str(each))) for each in range(VERIFICATIONS_MAX + 1)])
    assert [each and each.code for each in errors] == [ErrorCode.REQUEST_TIMED_OUT] + [None] * VERIFICATIONS_MAX
    assert len(here.verifications.cancel()) == VERIFICATIONS_MAX
    assert (await refusal(here.verify("1"))).code is ErrorCode.REQUEST_TIMED_OUT
