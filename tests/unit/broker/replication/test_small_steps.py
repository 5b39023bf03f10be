"""Only short steps of a follower's round run without pauses (docs/design/event-loop.md)."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.replication.answers import SMALL_BYTES, is_small
from raftkafka.model.api.fetch import START_AGAIN, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import FEW_ROWS
from raftkafka.storage.replica.rounds import STEP_S
from tests.unit.broker.replication.following import following


def response(*, rows=1, session_id=7, code=ErrorCode.NONE, **fields) -> FetchResponse:
    row = FetchPartitionResponse(topic_id=bytes(16), partition=0, **fields)
    return FetchResponse(partitions=(row,) * rows, session_id=session_id, error_code=code)


def test_a_few_short_appends_are_small():
    assert is_small([response(rows=FEW_ROWS, records=bytes(SMALL_BYTES // FEW_ROWS))])


@pytest.mark.parametrize(
    "answers",
    [
        [response(), response()],
        [response(rows=FEW_ROWS + 1)],
        [response(rows=2, records=bytes(SMALL_BYTES // 2 + 1))],
        [response(session_id=0)],
        [response(code=ErrorCode.INVALID_FETCH_SESSION_EPOCH)],
        [response(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)],
        [response(diverging_epoch=START_AGAIN)],
    ],
    ids=["interrupted", "wide", "large", "no session", "lost session", "refused row", "diverged"],
)
def test_other_responses_may_need_pauses(answers):
    assert not is_small(answers)


@pytest.mark.parametrize("cause", ["touched", "paused", "new session", "idle rows"])
async def test_a_look_at_many_partitions_may_need_pauses(cause, monkeypatch):
    loop, follower = asyncio.get_running_loop(), await following()
    followed, now = follower.followed, loop.time() + 1
    with monkeypatch.context() as patch:
        patch.setattr(loop, "time", lambda: now)
        followed.look()
        followed.session.answered(response())
        followed.look()
        assert followed.has_little_to_examine()

        if cause == "touched":
            followed.touched.update({follower.key._replace(partition=each): None for each in range(FEW_ROWS + 1)})
        elif cause == "paused":
            followed.pausing.begin(follower.key, until=now)
        elif cause == "new session":
            followed.session.lost()
        else:
            now += 2 * STEP_S
        assert not followed.has_little_to_examine()
