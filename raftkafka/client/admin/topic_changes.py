"""Creates, grows and deletes topics, and waits while the quota `controller_mutation_rate` refuses them (KIP-599).

Invariant (I18): only topics that the controller has refused are sent again.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from dataclasses import replace
from typing import Any, Final

from raftkafka.client.admin.refusals import check
from raftkafka.client.admin.retries import until_answered
from raftkafka.client.connection.router import Router
from raftkafka.model.api.partitions import CreatePartitions, CreatePartitionsResponse
from raftkafka.model.api.topics import CreateTopics, CreateTopicsResponse, DeleteTopics, DeleteTopicsResponse
from raftkafka.model.errors import ErrorCode

_ATTEMPT_MIN_S: Final = 0.5
"""An attempt with less time than this could end with an unknown outcome, which is worse than the refusal."""


async def change_topics(
    router: Router, request: CreateTopics | CreatePartitions | DeleteTopics, *, retry_on_quota_violation: bool
) -> list[Any]:
    """Return one result for each topic, in the order of the request, within the request's timeout.

    Raises:
        ApiError: for the first invalid topic. If there is none, THROTTLING_QUOTA_EXCEEDED as soon as the wait would be
            too long.
    """
    now = asyncio.get_running_loop().time
    left_s = request.timeout_ms / 1000
    deadline = now() + left_s
    whole: Any = request  # mypy cannot replace a field whose type depends on the class
    results: dict[int, Any] = {}
    open_places = list(range(len(request.topics)))
    while True:
        attempt = replace(
            whole, topics=tuple([whole.topics[at] for at in open_places]), timeout_ms=round(left_s * 1000)
        )
        response = await until_answered(router, attempt, _first_error, timeout_s=left_s, may_repeat=False)
        results.update(zip(open_places, response.topics, strict=True))
        open_places = [at for at in open_places if _is_throttled(results[at])]

        # A controller with a full queue gives the same code without a throttle time. Retries would only add to its load.
        wait_s = response.throttle_time_ms / 1000
        if not (retry_on_quota_violation and open_places and wait_s) or now() + wait_s + _ATTEMPT_MIN_S > deadline:
            break
        await sleep(wait_s)
        left_s = max(deadline - now(), _ATTEMPT_MIN_S)

    for topic in sorted(results.values(), key=_is_throttled):
        check(topic.error_code, topic.error_message or f"topic {topic.name!r}")
    return list(results.values())


def _is_throttled(result: Any) -> bool:
    return result.error_code is ErrorCode.THROTTLING_QUOTA_EXCEEDED


def _first_error(response: CreateTopicsResponse | DeleteTopicsResponse | CreatePartitionsResponse) -> ErrorCode:
    """A node that cannot reach the controller returns the same error for every topic."""
    return response.topics[0].error_code if response.topics else ErrorCode.NONE
