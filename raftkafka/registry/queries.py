"""Handlers that read subjects, versions and schemas. Layer 4."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import cache, partial
from itertools import chain
from urllib.parse import unquote

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced, sliced_sort
from raftkafka.registry.call import Call
from raftkafka.registry.resolution import source
from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, Version, context_of, qualified
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError


def constant(answer: object, _state: State, call: Call) -> object:
    call.is_lasting = True
    return answer


async def text(handler: Callable[[State, Call], Awaitable[Json]], state: State, call: Call) -> bytes:
    return str((await handler(state, call))["schema"]).encode()


def contexts(state: State, call: Call) -> list[str]:
    def is_visible(name: str) -> bool:
        inside = _permitted(call, AclOperation.DESCRIBE, state.starting_with(f":{name}:"))
        return call.rights.may(AclOperation.DESCRIBE, f":{name}:") or any(inside)

    names = {".", *filter(is_visible, sliced(list(state.contexts)))}
    prefix = call.query.get("contextPrefix", "")
    return call.page(sliced_sort([each for each in sliced(names) if each.startswith(prefix)]))


def subjects(state: State, call: Call) -> list[str]:
    is_deleted: dict[str, bool] = {}
    for each in _permitted(call, AclOperation.DESCRIBE, _with_prefix(state, call)):
        is_deleted[each.subject] = each.deleted and is_deleted.get(each.subject, True)
    listed = _listed(call)
    return call.page([subject for subject, deleted in sliced(is_deleted.items()) if deleted in listed])


def schemas(state: State, call: Call) -> Iterator[Json]:
    listed = _listed(call)
    found = [each for each in _permitted(call, AclOperation.READ, _with_prefix(state, call)) if each.deleted in listed]
    if call.flag("latestOnly"):
        found = list({each.subject: each for each in sliced(found)}.values())
    return (each.to_json() for each in call.page(found))


def versions(state: State, call: Call) -> list[int]:
    listed = _listed(call)
    found = state.existing(call.subject(state, AclOperation.READ), deleted=True in listed)
    return call.page([each.number for each in sliced(found) if each.deleted in listed])


async def version(state: State, call: Call) -> Json:
    found = state.version(call.subject(state, AclOperation.READ), call.version, deleted=call.flag("deleted"))
    call.is_lasting = call.version != LATEST
    return await formatted(state, call, found)


def referenced_by(state: State, call: Call) -> list[int]:
    target = state.version(call.subject(state, AclOperation.READ), call.version, deleted=True)
    return call.page(sorted({each.id for each in _permitted(call, AclOperation.DESCRIBE, state.referrers(target))}))


async def latest_with_metadata(state: State, call: Call) -> Json:
    wanted = set(zip(call.query.getlist("key"), call.query.getlist("value"), strict=False))
    # confluent-kafka percent-encodes these parameters twice.
    unquoted = {(unquote(key), unquote(value)) for key, value in wanted}
    for each in sliced(reversed(state.existing(call.subject(state, AclOperation.READ), deleted=call.flag("deleted")))):
        properties = each.schema.properties.items()
        if wanted <= properties or unquoted <= properties:
            return await formatted(state, call, each)
    raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")


async def by_id(state: State, call: Call) -> Json:
    """Prefers the subject of the request, and then a version that is not deleted."""
    subject = call.subject(state)
    own = _permitted(
        call, AclOperation.READ, state.indexed("id", context_of(subject), call.path["id"], subject=subject)
    )
    found = min(own, key=lambda each: each.deleted, default=None)
    found = found or next((each for each in _with_id(state, call) if not each.deleted), None)
    found = found or next(_with_id(state, call))
    answer = await formatted(state, call, found)
    call.is_lasting = not call.flag("fetchMaxId")
    return answer if call.is_lasting else answer | {"maxId": state.last_ids[context_of(found.subject)]}


async def by_guid(state: State, call: Call) -> Json:
    guid, call.is_lasting = call.path["guid"].lower(), True
    answer = await formatted(state, call, next(_readable(state, call, guid, ("guid", guid))))
    # An id is valid in one context only, so the client must not cache it for a guid.
    return {key: value for key, value in answer.items() if key != "id"}


def ids_of_guid(state: State, call: Call) -> Iterator[Json]:
    guid = call.path["guid"].lower()
    found = dict.fromkeys((context_of(each.subject), each.id) for each in _readable(state, call, guid, ("guid", guid)))
    return ({"context": context.strip(":") or ".", "id": number} for context, number in found)


def subjects_of_id(state: State, call: Call) -> list[str]:
    listed = _listed(call)
    return call.page(list(dict.fromkeys(each.subject for each in _with_id(state, call) if each.deleted in listed)))


def versions_of_id(state: State, call: Call) -> Iterator[Json]:
    listed = _listed(call)
    found = [each for each in _with_id(state, call) if each.deleted in listed]
    return ({"subject": each.subject, "version": each.number} for each in call.page(found))


async def formatted(state: State, call: Call, found: Version) -> Json:
    """The version as an answer, in the `format` and `referenceFormat` that the request asks for."""
    answer = found.to_json()
    if form := call.query.get("format", "").lower():
        whole = source(state, found.subject, found.schema, shown_to=call if form == "resolved" else None)
        answer["schema"] = await call.ask("formatted", whole, form) or found.schema.text
    if "qualified" in (call.query.get("referenceFormat"), call.query.get("reference_format")):
        for reference in answer.get("references", ()):
            reference["subject"] = qualified(reference["subject"], context_of(found.subject))
    return answer


def _listed(call: Call) -> tuple[bool, ...]:
    """The values of `deleted` that a list includes."""
    # The API documents the first spelling; confluent-kafka sends the second.
    return (True,) if call.flag("deletedOnly", "deleted_only") else (False, call.flag("deleted"))


def _permitted(call: Call, operation: AclOperation, found: Iterable[Version]) -> Iterator[Version]:
    may = cache(partial(call.rights.may, operation))
    return (each for each in sliced(found) if may(each.subject))


def _with_prefix(state: State, call: Call) -> Iterator[Version]:
    prefix = call.query.get("subjectPrefix", call.context or ":*:")
    if prefix.startswith(":*:"):
        found = sliced(state.starting_with(""))
        return (each for each in found if each.subject.startswith(context_of(each.subject) + prefix[3:]))
    prefix = qualified(prefix, call.context)
    return (each for each in sliced(state.starting_with(prefix)) if context_of(each.subject) == context_of(prefix))


def _with_id(state: State, call: Call) -> Iterator[Version]:
    """Searches the context of the request first, then subjects of the same name in other contexts."""
    subject, name = call.subject(state), call.path["id"]
    return _readable(state, call, name, ("id", context_of(subject), name), ("id in any context", subject, name))


def _readable(state: State, call: Call, name: str, *keys: tuple[str, ...]) -> Iterator[Version]:
    """The readable versions under the first of `keys` that has versions. A refusal does not name their subjects."""
    for key in keys:
        if (first := next(state.indexed(*key), None)) is not None:
            found = _permitted(call, AclOperation.READ, state.indexed(*key))
            if readable := next(found, None) or (call.rights.admits(AclOperation.READ, first.subject) and first):
                return chain([readable], found)
            raise call.denial(AclOperation.READ, f"every subject of schema {name}")
    raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {name} not found")
