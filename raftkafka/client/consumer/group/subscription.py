"""The consumer's subscription: a list of topics or a pattern."""

from __future__ import annotations

import asyncio
import logging
import re
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable
from random import Random

from raftkafka.client.connection.router import Router
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.topics import why_illegal

_log = logging.getLogger("raftkafka.client")


def pattern_of(pattern: str | re.Pattern[str]) -> re.Pattern[str]:
    """Raises ValueError if the pattern is not a valid regular expression."""
    try:
        return re.compile(pattern)
    except re.error as error:
        raise ValueError(f"{pattern!r} is not a valid regular expression: {error}") from error


class PatternWatch:
    """Lists topics now and every `max_age_s` seconds, and calls `found` whenever the matching set changes.

    The pattern must match the whole name, as in Kafka's client.
    """

    def __init__(
        self,
        *,
        router: Router,
        pattern: re.Pattern[str],
        exclude_internal: bool,
        max_age_s: float,
        timeout_s: float,
        backoff: Backoff,
        random: Random,
        found: Callable[[tuple[str, ...]], None],
    ) -> None:
        self._router = router
        self._pattern = pattern
        self._exclude_internal = exclude_internal
        self._max_age_s = max_age_s
        self._timeout_s = timeout_s
        self._backoff = backoff
        self._random = random
        self._found = found
        self._last: tuple[str, ...] | None = None
        self._task = asyncio.get_running_loop().create_task(self._watch())

    def cancel(self) -> None:
        self._task.cancel()

    async def stop(self) -> None:
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)

    async def _watch(self) -> None:
        failures = 0
        while True:
            try:
                topics = await self._matching()
                failures = 0
            except RaftKafkaError as error:
                _log.debug("the topics could not be listed: %s", error)
                failures += 1
            else:
                if topics != self._last:
                    self._last = topics
                    self._found(topics)
            await sleep(
                min(self._backoff.delay_s(failures, self._random), self._max_age_s) if failures else self._max_age_s
            )

    async def _matching(self) -> tuple[str, ...]:
        response = await self._router.ask_any(Metadata(topics=None), timeout_s=self._timeout_s)
        return tuple(
            sorted(
                topic.name
                for topic in response.topics
                if self._pattern.fullmatch(topic.name) and not (topic.is_internal and self._exclude_internal)
            )
        )


def checked_topics(topics: Iterable[str]) -> tuple[str, ...]:
    """Validate topic names and remove duplicates, keeping the order.

    Raises:
        TypeError: `topics` is a single string, which would be split into characters.
        ValueError: a name is empty or not a string.
        ApiError: INVALID_TOPIC_EXCEPTION for an illegal name, which the consumer would wait for forever.
    """
    if isinstance(topics, str):
        raise TypeError(f"topics must be a list of names: [{topics!r}]")
    wanted = tuple(dict.fromkeys(topics))
    if not all(isinstance(name, str) and name for name in wanted):
        raise ValueError("a topic's name must be a non-empty string")
    for name in wanted:
        why = why_illegal(name)
        if why is not None:
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, why)
    return wanted
