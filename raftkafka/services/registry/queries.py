"""Handlers that read subjects, versions and schemas.

A list omits what the caller's ACLs do not allow. A request for one subject or schema is refused instead.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import cache, partial
from itertools import chain
from typing import Final
from urllib.parse import unquote

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced, sliced_sort
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry.call import Call
from raftkafka.services.registry.resolution import source
from raftkafka.services.registry.state import State
from raftkafka.services.registry.values import LATEST, Version, context_of, qualified

_ANY_CONTEXT: Final = ":*:"


def constant(answer: object, _state: State, call: Call) -> object:
    """Give an answer that does not depend on the state."""
    call.is_lasting = True
    return answer


async def text(handler: Callable[[State, Call], Awaitable[Json]], state: State, call: Call) -> bytes:
    """Only the schema's text from the answer of `handler`."""
    return str((await handler(state, call))["schema"]).encode()


def contexts(state: State, call: Call) -> list[str]:
    """The default context, and those that the caller may describe or that have a subject that it may describe."""

    def is_visible(name: str) -> bool:
        inside = _permitted(call, AclOperation.DESCRIBE, state.starting_with(f":{name}:"))
        return call.rights.may(AclOperation.DESCRIBE, f":{name}:") or any(inside)

    names = {".", *filter(is_visible, sliced(list(state.contexts)))}
    prefix = call.query.get("contextPrefix", "")
    return call.page(sliced_sort([each for each in sliced(names) if each.startswith(prefix)]))


def subjects(state: State, call: Call) -> list[str]:
    """The names of the subjects. A subject counts as deleted if all of its versions are."""
    is_deleted: dict[str, bool] = {}
    for each in _permitted(call, AclOperation.DESCRIBE, _with_prefix(state, call)):
        is_deleted[each.subject] = each.deleted and is_deleted.get(each.subject, True)
    listed = _listed(call)
    return call.page([subject for subject, deleted in sliced(is_deleted.items()) if deleted in listed])


def schemas(state: State, call: Call) -> Iterator[Json]:
    """The versions of all subjects with the query's prefix, or with `latestOnly` the newest of each."""
    listed = _listed(call)
    readable = _permitted(call, AclOperation.READ, _with_prefix(state, call))
    found = [each for each in readable if each.deleted in listed]
    if call.flag("latestOnly"):
        newest = {each.subject: each for each in sliced(found)}
        found = list(newest.values())
    return (each.to_json() for each in call.page(found))


def versions(state: State, call: Call) -> list[int]:
    """The version numbers of a subject."""
    listed = _listed(call)
    subject = call.subject(state, AclOperation.READ)
    includes_deleted = True in listed
    found = state.existing(subject, deleted=includes_deleted)
    return call.page([each.number for each in sliced(found) if each.deleted in listed])


async def version(state: State, call: Call) -> Json:
    """One version of a subject."""
    subject = call.subject(state, AclOperation.READ)
    found = state.version(subject, call.version, deleted=call.flag("deleted"))
    call.is_lasting = call.version != LATEST
    return await formatted(state, call, found)


def referenced_by(state: State, call: Call) -> list[int]:
    """The ids of the active schemas that refer to a version."""
    subject = call.subject(state, AclOperation.READ)
    target = state.version(subject, call.version, deleted=True)
    referrers = _permitted(call, AclOperation.DESCRIBE, state.referrers(target))
    return call.page(sorted({each.id for each in referrers}))


async def latest_with_metadata(state: State, call: Call) -> Json:
    """The newest version that has all properties that the query names."""
    wanted = set(zip(call.query.getlist("key"), call.query.getlist("value"), strict=False))
    # confluent-kafka percent-encodes these parameters twice.
    unquoted = {(unquote(key), unquote(value)) for key, value in wanted}
    subject = call.subject(state, AclOperation.READ)
    found = state.existing(subject, deleted=call.flag("deleted"))
    for each in sliced(reversed(found)):
        properties = each.schema.properties.items()
        if wanted <= properties or unquoted <= properties:
            return await formatted(state, call, each)
    raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")


async def by_id(state: State, call: Call) -> Json:
    """The schema with an id. With `fetchMaxId`, the answer also has the last id of its context."""
    found = _best_with_id(state, call)
    answer = await formatted(state, call, found)
    if call.flag("fetchMaxId"):
        return answer | {"maxId": state.last_ids[context_of(found.subject)]}
    call.is_lasting = True
    return answer


def _best_with_id(state: State, call: Call) -> Version:
    """Many versions can share an id. Prefer the subject of the request, and then a version that is not deleted."""
    subject = call.subject(state)
    own = state.indexed("id", context_of(subject), call.path["id"], subject=subject)
    found = min(_permitted(call, AclOperation.READ, own), key=lambda each: each.deleted, default=None)
    if found is not None:
        return found
    for each in _with_id(state, call):
        if not each.deleted:
            return each
    return next(_with_id(state, call))


async def by_guid(state: State, call: Call) -> Json:
    """The schema with a guid, which names its content in all contexts."""
    call.is_lasting = True
    answer = await formatted(state, call, next(_with_guid(state, call)))
    # An id is valid in one context only, so the client must not cache it for a guid.
    return {key: value for key, value in answer.items() if key != "id"}


def ids_of_guid(state: State, call: Call) -> Iterator[Json]:
    """The id that a schema has in each context."""
    found = dict.fromkeys((context_of(each.subject), each.id) for each in _with_guid(state, call))
    return ({"context": context.strip(":") or ".", "id": number} for context, number in found)


def subjects_of_id(state: State, call: Call) -> list[str]:
    """The subjects that have the schema with an id."""
    listed = _listed(call)
    names = dict.fromkeys(each.subject for each in _with_id(state, call) if each.deleted in listed)
    return call.page(list(names))


def versions_of_id(state: State, call: Call) -> Iterator[Json]:
    """The versions that have the schema with an id."""
    listed = _listed(call)
    found = [each for each in _with_id(state, call) if each.deleted in listed]
    return ({"subject": each.subject, "version": each.number} for each in call.page(found))


async def formatted(state: State, call: Call, found: Version) -> Json:
    """The version as an answer, in the `format` and `referenceFormat` that the request asks for."""
    answer = found.to_json()
    form = call.query.get("format", "").lower()
    if form:
        # A resolved schema contains the schemas that it refers to, so the caller must be allowed to read these.
        whole = source(state, found.subject, found.schema, shown_to=call if form == "resolved" else None)
        answer["schema"] = await call.ask("formatted", whole, form) or found.schema.text
    if "qualified" in (call.query.get("referenceFormat"), call.query.get("reference_format")):
        for reference in answer.get("references", ()):
            reference["subject"] = qualified(reference["subject"], context_of(found.subject))
    return answer


def _listed(call: Call) -> tuple[bool, ...]:
    """The values of `deleted` that a list includes."""
    # The API documents the first spelling; confluent-kafka sends the second.
    if call.flag("deletedOnly", "deleted_only"):
        return (True,)
    if call.flag("deleted"):
        return (False, True)
    return (False,)


def _permitted(call: Call, operation: AclOperation, found: Iterable[Version]) -> Iterator[Version]:
    """The versions whose subjects allow the operation. The ACLs are searched once for each subject."""
    may = cache(partial(call.rights.may, operation))
    return (each for each in sliced(found) if may(each.subject))


def _with_prefix(state: State, call: Call) -> Iterator[Version]:
    """The versions of the subjects that begin with the query's `subjectPrefix`, in its context or in all."""
    prefix = call.query.get("subjectPrefix", call.context or _ANY_CONTEXT)
    if prefix.startswith(_ANY_CONTEXT):
        start = prefix.removeprefix(_ANY_CONTEXT)
        found = sliced(state.starting_with(""))
        return (each for each in found if each.subject.startswith(context_of(each.subject) + start))
    prefix = qualified(prefix, call.context)
    context = context_of(prefix)
    return (each for each in sliced(state.starting_with(prefix)) if context_of(each.subject) == context)


def _with_id(state: State, call: Call) -> Iterator[Version]:
    """The readable versions with the path's id: in the request's context, or else in subjects of the same name elsewhere."""
    subject = call.subject(state)
    name = call.path["id"]
    return _readable(state, call, name, ("id", context_of(subject), name), ("id in any context", subject, name))


def _with_guid(state: State, call: Call) -> Iterator[Version]:
    guid = call.path["guid"].lower()
    return _readable(state, call, guid, ("guid", guid))


def _readable(state: State, call: Call, name: str, *keys: tuple[str, ...]) -> Iterator[Version]:
    """The readable versions under the first of `keys` that has versions; at least one.

    `name` is the id or guid. A refusal names only that, and not the subjects.
    """
    for key in keys:
        first = next(state.indexed(*key), None)
        if first is None:
            continue
        permitted = _permitted(call, AclOperation.READ, state.indexed(*key))
        readable = next(permitted, None)
        if readable is not None:
            return chain([readable], permitted)
        # This call audits the denial. It succeeds only if an ACL has been added meanwhile.
        if call.rights.admits(AclOperation.READ, first.subject):
            return iter([first])
        raise call.denial(AclOperation.READ, f"every subject of schema {name}")
    raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {name} not found")
