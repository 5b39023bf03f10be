"""An acknowledgement succeeds only once it is stored (S3), and each refusal has its code."""

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.shares.acknowledging import FINE, Acknowledging, check_right
from raftkafka.coordinators.shares.sessions import Session
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.coordinators.shares.syncing import NOT_STORED
from raftkafka.model.api.share_fetch import SharePartitionRow
from raftkafka.model.errors import ApiError, ErrorCode
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE, START
from tests.unit.coordinators.shares.queues import acknowledgement, loaded, started


def context_of(*, may_read=True, is_native=True):
    code = ErrorCode.NONE if may_read else ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return SimpleNamespace(is_native=is_native, why_not_read=lambda *_: code)


def acknowledge(queue, *rows, session=None, exists=True, is_found=True, led=None, **client):
    """Each row is a list of the partition's batches."""
    found = queue.share if is_found else None
    table = SimpleNamespace(context=queue.context, led=led or (lambda _: queue.replica), find=lambda *_: found)
    image = SimpleNamespace(topics={queue.key.topic_id: SimpleNamespace(name="orders")} if exists else {})
    rows = [SharePartitionRow(**queue.key._asdict(), acknowledgements=tuple(each)) for each in rows]
    return Acknowledging(table, image, context_of(**client), session or Session("g", "m"), rows, may_renew=False)


@pytest.fixture
async def queue():
    """The member holds three records."""
    queue = await started()
    queue.acquire(3)
    return queue


async def test_the_rows_of_a_partition_are_applied_together_and_get_the_coordinators_outcome(queue):
    done = acknowledge(queue, [acknowledgement(ACCEPT)], [acknowledgement(ACCEPT, first=1)])
    assert (queue.deliveries.start_offset, queue.context.outcomes) == (2, {"accepted": 2})
    assert done.unstored == [queue.share]
    done.settle({queue.share: ErrorCode.NONE})
    assert (done.verdicts, done.unstored) == ({queue.key: FINE}, [])


async def test_a_repeated_acknowledgement_also_fails_unless_the_state_is_stored(queue):
    for outcome, reason in [
        (NOT_STORED, "in time"),
        (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "does not exist"),
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, "new leader"),
    ]:
        done = acknowledge(queue, [acknowledgement(ACCEPT)])
        done.settle({} if outcome is NOT_STORED else {queue.share: outcome})
        code, message = done.verdicts[queue.key]
        assert (code, reason in message) == (outcome, True)


@pytest.fixture
def timed_out(queue):
    """A session whose acceptance of offset 1 was not stored in time. Offset 0 keeps the start offset below it."""
    session = Session("g", "m")
    acknowledge(queue, [acknowledgement(ACCEPT, first=1)], session=session).settle({})
    return session


async def test_an_acknowledgement_that_has_timed_out_can_be_repeated_beside_new_ones(queue, timed_out):
    for _ in range(2):
        done = acknowledge(queue, [acknowledgement(ACCEPT, RELEASE, first=1)], session=timed_out)
        assert (done.verdicts, done.unstored) == ({queue.key: FINE}, [queue.share])
        done.settle({})
        assert done.verdicts[queue.key][0] is NOT_STORED
    assert queue.context.outcomes == {"accepted": 1, "released": 1}


async def test_only_the_same_acknowledgement_of_the_same_session_is_a_repetition(queue, timed_out):
    for kind, session in (REJECT, timed_out), (ACCEPT, Session("g", "m")):
        done = acknowledge(queue, [acknowledgement(kind, first=1)], session=session)
        assert done.verdicts[queue.key][0] is ErrorCode.INVALID_RECORD_STATE


async def test_a_repetition_fails_if_the_state_was_loaded_again_without_it(queue, timed_out):
    queue.share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    queue.share = SharePartition("g", queue.replica, queue.context)
    await queue.share.stored.synced()
    done = acknowledge(queue, [acknowledgement(ACCEPT, first=1)], session=timed_out)
    assert done.verdicts[queue.key][0] in (ErrorCode.INVALID_RECORD_STATE, ErrorCode.INVALID_REQUEST)


async def test_an_acknowledgement_to_an_offline_replica_gets_an_error_that_clients_do_not_retry(queue):
    def offline(_):
        raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR)

    done = acknowledge(queue, [acknowledgement(ACCEPT)], led=offline)
    assert done.verdicts[queue.key][0] is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


async def test_a_start_or_an_empty_row_waits_for_no_write(queue):
    for done in acknowledge(queue, [acknowledgement(START)]), acknowledge(queue, [], may_read=False):
        assert (done.verdicts, done.unstored) == ({queue.key: FINE}, [])


async def test_a_refused_acknowledgement_changes_nothing(queue):
    for kinds, given, code in [
        ([ACCEPT], {"exists": False}, ErrorCode.UNKNOWN_TOPIC_ID),
        ([ACCEPT], {"may_read": False}, ErrorCode.TOPIC_AUTHORIZATION_FAILED),
        ([ACCEPT], {"is_found": False}, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        ([ACCEPT], {"session": Session("g", "other")}, ErrorCode.INVALID_RECORD_STATE),
        ([ACCEPT, START], {"is_native": False}, ErrorCode.INVALID_REQUEST),
    ]:
        done = acknowledge(queue, [acknowledgement(*kinds)], **given)
        assert (done.verdicts[queue.key][0], done.unstored, queue.deliveries.start_offset) == (code, [], 0)


async def test_no_record_is_held_before_the_start_is_known():
    queue = await loaded()
    assert acknowledge(queue, [acknowledgement(ACCEPT)]).verdicts[queue.key][0] is ErrorCode.INVALID_RECORD_STATE


async def test_a_closed_state_in_the_session_gives_way_to_the_current_one(queue):
    session, closed = Session("g", "m"), SharePartition("g", queue.replica, queue.context)
    closed.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    session.holds[queue.key] = closed
    assert acknowledge(queue, [acknowledgement(ACCEPT)], session=session).unstored == [queue.share]


async def test_a_deleted_topic_is_not_refused_for_a_missing_right(queue):
    assert check_right(context_of(may_read=False), SimpleNamespace(topics={}), queue.key) is None


async def test_the_pace_counts_the_time_since_the_members_last_finished_record(queue):
    session = Session("g", "m")
    session.working_since_s = queue.context.loop_time()
    for offset in (0, 1):
        await asyncio.sleep(0.24)
        acknowledge(queue, [acknowledgement(ACCEPT, first=offset)], session=session)
        assert queue.share.pace.portion(0, 2, queue.settings, queue.context.loop_time()) == 4


async def test_a_touring_member_that_finishes_its_suspect_may_have_missed_a_call(queue):
    missed, session = [], Session("g", "m")
    tour = SimpleNamespace(miss=missed.append)
    for offset, (suspect, session.tour) in enumerate(
        [(None, tour), ((queue.share, 1), None), ((queue.share, 2), tour)]
    ):
        session.suspect = suspect
        acknowledge(queue, [acknowledgement(ACCEPT, first=offset)], session=session)
        assert missed == [session] * (offset == 2)
