"""Repeats one part of the controller's work for a link, and keeps its problems in the node's table.

Invariant: the link's description has every problem of a duty at once. The cluster's health gets only those that
last, that concern an active link, and that say more than the problem of an unreachable source (`status/link_watch`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from math import inf
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.problems import STALL_S, ProblemKey, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.links import LinkState
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.controller.summaries import first
from raftkafka.services.links.source_cluster import Remote

RETRY_MAX_S: Final = 5.0
STRETCH_MAX: Final = 5
REST_FACTOR: Final = 3
"""A duty rests this many times as long as its last round took, up to STRETCH_MAX intervals, so a large source does not
keep the controller busy.
"""
PROBLEMS_MAX: Final = 10

Round = Callable[[], Awaitable[list[str]]]
"""Follows one kind of metadata once, and returns what it could not follow. It raises ApiError if it fails as a whole."""


def subject_of(part: str, link_name: str) -> str:
    """How the table of problems names a part of a link."""
    return f"{part} of link {link_name!r}"


def cause_of(error: ApiError) -> str:
    """A failure of the source, as a sentence. The code of a network error adds nothing to its message."""
    if error.code is ErrorCode.NETWORK_EXCEPTION:
        return error.message
    return str(error)


class Duty:
    """A background job that follows one `part` of a source, such as its topics. No round begins while `may_run` is clear."""

    def __init__(self, part: str, work: Round, *, interval_s: float, remote: Remote, may_run: asyncio.Event) -> None:
        self._part = part
        self._work = work
        self._interval_s = interval_s
        self._remote = remote
        self._may_run = may_run
        self._is_paused = remote.link.state is LinkState.PAUSED
        self._table = node_problems()
        self._key = ProblemKey(TaskKind.LINK_FOLLOWER, subject_of(part, remote.link.name))
        self._backoff = Backoff(first_s=2 * interval_s, max_s=RETRY_MAX_S)
        self._refusals = 0
        """The rounds in a row that have failed with an error that waiting does not end."""
        self._rest_s = interval_s
        """The pause after the last round."""

    def start(self, tasks: Tasks) -> None:
        repeat = partial(runner.repeat, self._run_round, every_s=lambda: self._rest_s)
        tasks.start(self._key.kind, repeat, of=self._key.subject)

    @property
    def problems(self) -> list[str]:
        """What the table has about this duty, however young it is."""
        self._table.review()
        if self._table.get(self._key._replace(symptom=Symptom.STALL)) is not None:
            return [f"a round that follows the {self._part} has not ended for more than {STALL_S:g} s"]
        for symptom in (Symptom.EXCEPTION, Symptom.ERROR):
            problem = self._table.get(self._key._replace(symptom=symptom))
            if problem is not None:
                return list(problem.causes)
        return []

    async def _run_round(self) -> None:
        await runner.idle(self._may_run.wait())
        began = self._table.now()
        try:
            if self._is_paused:
                # The source of a paused link may be switched off, and the wait for it is no stall.
                causes = await runner.idle(self._work())
            else:
                causes = await self._work()
        except ApiError as error:
            causes = [cause_of(error)]
            self._rest_after_failure(error)
        else:
            self._rest_after_success(took_s=self._table.now() - began)
        if causes:
            self._note(first(causes, PROBLEMS_MAX, "problem", f" with the {self._part}"))

    def _rest_after_success(self, *, took_s: float) -> None:
        self._refusals = 0
        stretched_s = max(self._interval_s, REST_FACTOR * took_s)
        self._rest_s = min(stretched_s, STRETCH_MAX * self._interval_s)

    def _rest_after_failure(self, error: ApiError) -> None:
        if error.code.retriable:
            self._refusals = 0
            self._rest_s = self._interval_s
        else:
            # A wrong password must not fill the source's log.
            self._refusals += 1
            self._rest_s = self._backoff.delay_s(self._refusals)

    def _note(self, causes: list[str]) -> None:
        """Enter a round's problems into the table. An endless grace keeps them out of the cluster's health."""
        is_hidden = self._is_paused or self._remote.failure is not None
        known = self._table.get(self._key)
        if known is not None and (known.counts_from == inf) != is_hidden:
            self._table.forget(self._key)  # A problem keeps the grace of its first failure.
        runner.failed(*causes, grace_s=inf if is_hidden else runner.GRACE_S)
