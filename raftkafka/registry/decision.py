"""Decides one request on the state: its response, and the records that must be written first. Layer 4."""

from __future__ import annotations

from starlette.datastructures import QueryParams

from raftkafka.model.api.registry import AskRegistry
from raftkafka.model.frozen import frozen
from raftkafka.ports.registry import SubjectRights
from raftkafka.registry.call import Call
from raftkafka.registry.records import Record
from raftkafka.registry.routes import route
from raftkafka.registry.state import State
from raftkafka.schemas.documents import compact
from raftkafka.schemas.parser import Parser


@frozen
class Decision:
    body: bytes | None
    """None for 204 No Content."""
    records: tuple[Record, ...] = ()
    is_lasting: bool = False
    """No later registration can change this response, so a node that cannot catch up may give it."""


async def decide(state: State, parser: Parser, request: AskRegistry, rights: SubjectRights) -> Decision:
    """Changes nothing. Records may be applied to `state` while this waits. Raises RegistryError."""
    path, _, query = request.target.partition("?")
    handler, parameters = route(request.method, path)
    draft = state.draft()
    answer = handler(draft, Call(path=parameters, query=QueryParams(query), content=request.body))
    body = answer if answer is None or isinstance(answer, bytes) else compact(answer).encode()
    return Decision(body=body, records=tuple(draft.proposed), is_lasting="id" in parameters)
