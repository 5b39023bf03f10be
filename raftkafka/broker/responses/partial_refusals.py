"""Refuses some rows of a request, such as partitions or groups, and passes the others to the handler."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final, cast

from raftkafka.broker.responses.pending import Outcome, mapped
from raftkafka.metadata.decide import Decision
from raftkafka.model.api import Response, response_of
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows

_NONE: Final = ErrorCode.NONE

Proceed = Callable[[Any], Outcome]
"""Passes a request, or its remaining rows, to the handler."""


def after(outcome: Outcome | Decision, change: Callable[[Any], Response]) -> Outcome:
    """Apply `change` to the response, now or when it is ready. On the controller, `outcome` can be a `Decision`."""
    if isinstance(outcome, Decision):
        respond = outcome.respond
        return cast(Outcome, replace(outcome, respond=lambda image: change(respond(image))))
    return mapped(outcome, change)


def refuse_rows(
    request: Any,
    proceed: Proceed,
    why_not: Callable[[Any], ErrorCode],
    refusal: Callable[[Any, ErrorCode], Any] | None = None,
) -> Outcome:
    """The answers keep the order of the rows. `refusal` answers a row, if the request's own `refused_row` is not enough."""
    rows, answers = request.facts.rows.asked, request.facts.rows.answered
    answer = refusal or request.refused_row
    asked = getattr(request, rows)
    refused = {at: code for at, row in enumerate(sliced_rows(asked)) if (code := why_not(row)) is not _NONE}
    if not refused:
        return proceed(request)
    left = tuple([row for at, row in enumerate(sliced_rows(asked)) if at not in refused])

    def merged(response: Any) -> Response:
        passed = iter(getattr(response, answers))
        every = [
            answer(row, refused[at]) if at in refused else next(passed, None)
            for at, row in enumerate(sliced_rows(asked))
        ]
        whole: Response = replace(response, **{answers: tuple([each for each in every if each is not None])})
        return whole

    if not left:
        empty: Any = response_of(type(request))
        return merged(empty(**{answers: ()}))
    return after(proceed(replace(request, **{rows: left})), merged)
