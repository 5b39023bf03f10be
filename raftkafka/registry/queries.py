"""Handlers that read subjects, versions and schemas. Layer 4."""

from __future__ import annotations

from urllib.parse import unquote

from raftkafka.registry.call import Call
from raftkafka.registry.resolution import parsed
from raftkafka.registry.state import State
from raftkafka.registry.values import Version, context_of, qualified
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError


def contexts(state: State, call: Call) -> list[str]:
    return call.page(sorted({".", *state.contexts}))


def subjects(state: State, call: Call) -> list[str]:
    found = _with_prefix(state, call)
    active = {each.subject for each in found if not each.deleted}
    return call.page(sorted({each.subject for each in found if _is_listed(call, deleted=each.subject not in active)}))


def schemas(state: State, call: Call) -> list[Json]:
    found = [each for each in _with_prefix(state, call) if _is_listed(call, deleted=each.deleted)]
    if call.flag("latestOnly"):
        found = list({each.subject: each for each in found}.values())
    return [each.to_json() for each in call.page(found)]


def versions(state: State, call: Call) -> list[int]:
    found = state.existing(call.subject(state), deleted=_is_listed(call, deleted=True))
    return call.page([each.number for each in found if _is_listed(call, deleted=each.deleted)])


def version(state: State, call: Call) -> Json:
    return formatted(state, call, state.version(call.subject(state), call.version, deleted=call.flag("deleted")))


def referenced_by(state: State, call: Call) -> list[int]:
    target = state.version(call.subject(state), call.version, deleted=True)
    return call.page(sorted({each.id for each in state.referrers(target)}))


def latest_with_metadata(state: State, call: Call) -> Json:
    wanted = set(zip(call.query.getlist("key"), call.query.getlist("value"), strict=False))
    # confluent-kafka percent-encodes these parameters twice.
    unquoted = {(unquote(key), unquote(value)) for key, value in wanted}
    for each in reversed(state.existing(call.subject(state), deleted=call.flag("deleted"))):
        properties = set(each.schema.properties.items())
        if wanted <= properties or unquoted <= properties:
            return formatted(state, call, each)
    raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")


def by_id(state: State, call: Call) -> Json:
    subject = call.subject(state)
    found = max(_with_id(state, call), key=lambda each: (each.subject == subject, not each.deleted))
    answer = formatted(state, call, found)
    if call.flag("fetchMaxId"):
        answer["maxId"] = state.last_ids[context_of(found.subject)]
    return answer


def by_guid(state: State, call: Call) -> Json:
    for each in state.all_versions():
        if each.guid == call.path["guid"].lower():
            # An id is valid in one context only, so the client must not cache it for a guid.
            return {key: value for key, value in formatted(state, call, each).items() if key != "id"}
    raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {call.path['guid']} not found")


def subjects_of_id(state: State, call: Call) -> list[str]:
    return call.page(sorted({each.subject for each in _with_id(state, call) if _is_listed(call, deleted=each.deleted)}))


def versions_of_id(state: State, call: Call) -> list[Json]:
    found = [each for each in _with_id(state, call) if _is_listed(call, deleted=each.deleted)]
    return [{"subject": each.subject, "version": each.number} for each in call.page(found)]


def formatted(state: State, call: Call, found: Version) -> Json:
    """The version as an answer, in the `format` and `referenceFormat` that the request asks for."""
    answer = found.to_json()
    if form := call.query.get("format"):
        answer["schema"] = parsed(state, found.subject, found.schema).formatted(form.lower()) or found.schema.text
    if "qualified" in (call.query.get("referenceFormat"), call.query.get("reference_format")):
        for reference in answer.get("references", ()):
            reference["subject"] = qualified(reference["subject"], context_of(found.subject))
    return answer


def _is_listed(call: Call, *, deleted: bool) -> bool:
    # The API documents the first spelling; confluent-kafka sends the second.
    return deleted if call.flag("deletedOnly", "deleted_only") else not deleted or call.flag("deleted")


def _with_prefix(state: State, call: Call) -> list[Version]:
    prefix = call.query.get("subjectPrefix", call.context or ":*:")
    if prefix.startswith(":*:"):
        return [each for each in state.all_versions() if each.subject.startswith(context_of(each.subject) + prefix[3:])]
    prefix = qualified(prefix, call.context)
    return [each for each in state.in_scope(context_of(prefix)) if each.subject.startswith(prefix)]


def _with_id(state: State, call: Call) -> list[Version]:
    """Searches the context of the request first, then subjects of the same name in other contexts."""
    subject = call.subject(state)
    anywhere = [each for each in state.stored.values() if str(each.id) == call.path["id"]]
    found = [each for each in anywhere if context_of(each.subject) == context_of(subject)]
    if found := found or [each for each in anywhere if each.subject == context_of(each.subject) + subject]:
        return found
    raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {call.path['id']} not found")
