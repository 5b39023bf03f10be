"""Decides one request on the state: its response, and the records that must be written first.

A handler runs in slices, so it may pause at any yield point. It leaves them only to await `Call.ask`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine, Iterator
from functools import partial
from io import BytesIO
from typing import Any

from starlette.datastructures import QueryParams

from raftkafka.broker.turns import in_slices
from raftkafka.model.api.registry import AskRegistry
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.registry import SubjectRights
from raftkafka.schemas.documents import compact
from raftkafka.schemas.errors import Code, LimitError, RegistryError
from raftkafka.services.registry.call import NAME_MAX, Call
from raftkafka.services.registry.records import Record
from raftkafka.services.registry.routes import route
from raftkafka.services.registry.state import State

Ask = Callable[..., Awaitable[Any]]
"""Like `Parser.ask`."""


@frozen
class Decision:
    """The outcome of a handler. The response may be sent only once the records are committed."""

    body: bytes | None
    """None for 204 No Content."""
    records: tuple[Record, ...] = ()
    is_lasting: bool = False
    """No later registration can change this response, so a node that cannot catch up may give it."""


async def decide(state: State, ask: Ask, request: AskRegistry, rights: SubjectRights) -> Decision:
    """Run the request's handler, which changes nothing. Records may be applied to `state` meanwhile. Raises RegistryError."""
    doubtful: set[str] = set()
    while True:
        applied = state.applied
        try:
            return await _run(_decision(state, request, rights), ask)
        except RegistryError as error:
            # A refusal may rest on facts from before and after a change, which were never true together.
            # Such a mixture does not repeat itself, so a busy registry still gives a true refusal.
            has_changed = state.applied != applied
            is_final = error.code is Code.FORBIDDEN or isinstance(error, LimitError)
            if is_final or not has_changed or str(error) in doubtful:
                raise
            doubtful.add(str(error))


async def _run(work: Coroutine[Any, Any, Decision], ask: Ask) -> Decision:
    """Drive a handler: its own code runs in slices, and its questions to the parser are awaited between them."""
    step = partial(work.send, None)
    try:
        while True:
            outcome = await in_slices(_advance, step)
            if isinstance(outcome, Decision):
                return outcome
            try:
                step = partial(work.send, await ask(*outcome))
            except RegistryError as error:
                step = partial(work.throw, error)
    finally:
        del step  # an error in it would form a cycle with this frame
        if not work.cr_running:  # type: ignore[attr-defined]
            work.close()


def _advance(step: Callable[[], Any]) -> Any:
    """The handler's next question, or its decision."""
    try:
        return step()
    except StopIteration as end:
        return end.value


async def _decision(state: State, request: AskRegistry, rights: SubjectRights) -> Decision:
    """Find the handler, call it, and encode its answer. Only `_run` may drive this coroutine."""
    if len(request.target) > NAME_MAX:
        raise RegistryError(Code.BAD_REQUEST, f"The path and query are longer than {NAME_MAX} characters")
    path, _, query = request.target.partition("?")
    handler, parameters = route(request.method, path)
    call = Call(path=parameters, query=QueryParams(query), content=request.body, rights=rights)
    answer = handler(state, call)
    if isinstance(answer, Coroutine):
        answer = await answer
    pause()
    body = _encoded(answer)
    return Decision(body=body, records=tuple(call.records), is_lasting=call.is_lasting and not call.records)


def _encoded(answer: object) -> bytes | None:
    """The body for what a `routes.Handler` returns. An array is encoded item by item. May pause."""
    if answer is None or isinstance(answer, bytes):
        return answer
    if not isinstance(answer, list | Iterator):
        return compact(answer).encode()
    body = BytesIO()
    body.write(b"[")
    for index, item in enumerate(sliced(answer)):
        if index > 0:
            body.write(b",")
        body.write(compact(item).encode())
    body.write(b"]")
    return body.getvalue()
