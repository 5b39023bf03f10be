"""Handlers that receive a schema: register it, look it up, or check its compatibility."""

from __future__ import annotations

import re
from dataclasses import replace
from itertools import chain
from typing import Final

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced
from raftkafka.schemas.documents import SCHEMA, Json
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError
from raftkafka.services.registry import contracts, records
from raftkafka.services.registry.call import Call
from raftkafka.services.registry.compatibility import violations
from raftkafka.services.registry.deletion import check_unreferenced
from raftkafka.services.registry.queries import formatted
from raftkafka.services.registry.resolution import canonical, check_new, target
from raftkafka.services.registry.search import Search
from raftkafka.services.registry.state import State
from raftkafka.services.registry.values import LATEST, NUMBERS_END, Schema, Version, context_of, qualified

_RESERVED_NAMES: Final = ("", "__GLOBAL", "__EMPTY")
_CONTROL_CHARACTER: Final = re.compile(r"[\x00-\x1f\x7f-\x9f]")


async def register(state: State, call: Call) -> Json:
    """Answer with the subject's version that has the schema, which is added if there is none."""
    subject = call.subject(state, AclOperation.WRITE)
    request = call.body(SCHEMA)
    version = await add(state, call, subject, request, normalize=call.flag("normalize"))
    call.is_lasting = _is_explicit(request)
    return await formatted(state, call, version)


async def lookup(state: State, call: Call) -> Json:
    """Answer with the subject's version that has the schema, as it was sent or as `register` would complete it."""
    subject = call.subject(state, AclOperation.READ, AclOperation.WRITE)
    request = call.body(SCHEMA)
    schema = requested_schema(call, subject, request)
    includes_deleted = call.flag("deleted")
    state.existing(subject, deleted=includes_deleted, last=1)  # An unknown subject has an error code of its own.
    normalize = call.flag("normalize") or state.config(subject).get("normalize", False)

    def counts(version: Version) -> bool:
        return includes_deleted or not version.deleted

    variants = schema, _completed(state, subject, schema)
    search = Search(state=state, call=call, subject=subject, variants=variants, normalize=normalize, counts=counts)
    # A sink fails if it does not find the schema of a record, however old that is.
    found = await search.result(is_exhaustive=True)
    if not isinstance(found, Version):
        raise RegistryError(Code.SCHEMA_NOT_FOUND, await _not_found(search))
    call.is_lasting = _is_explicit(request)
    return await formatted(state, call, found)


async def _not_found(search: Search) -> str:
    """A lookup does not tell which message its sender will write, so no version with other indexes may answer it."""
    similar = await search.counted_differently()
    if similar is None:
        return "Schema not found"
    version, message = similar
    return (
        f"Schema not found: version {version.number} of subject '{version.subject}' has the same messages, but gives "
        f"{message} another index, so readers would misread records of that message. A map or group precedes it, and "
        "counts in a descriptor but not in a .proto text. Register this form too, by running the producer once with "
        "auto.register.schemas=true. Or declare maps and groups after nested messages, generate the code again, and "
        "register that file. A producer that sends only top-level messages can set use.latest.version=true instead."
    )


async def check(state: State, call: Call) -> Json:
    """Tell whether the schema is compatible with the version in the path, or else with those that the level names."""
    subject = call.subject(state, AclOperation.READ, AclOperation.WRITE)
    schema = requested_schema(call, subject, call.body(SCHEMA))
    only = _named_versions(state, call, subject)
    is_verbose = call.flag("verbose")
    try:
        schema = await canonical(state, call, subject, schema, normalize=call.flag("normalize"))
        await check_new(state, call, subject, schema)
        messages = await violations(state, call, subject, _completed(state, subject, schema), only)
    except InvalidSchemaError as error:
        if not is_verbose:
            raise
        messages = [str(error)]

    answer: Json = {"is_compatible": not messages}
    if is_verbose:
        answer["messages"] = messages
    return answer


def _named_versions(state: State, call: Call, subject: str) -> list[Version] | None:
    """The version in the path. None if the path has none, and empty for the latest version of an empty subject."""
    if "version" not in call.path:
        return None
    found = state.get(subject, call.version)
    if found is not None:
        return [found]
    if call.version != LATEST:
        raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {call.version} not found.")
    return []


def requested_schema(call: Call, subject: str, request: Json) -> Schema:
    """The schema in a request. The caller must be allowed to read each subject that the schema refers to."""
    schema = Schema.from_json(request)
    for reference in sliced(schema.references):
        call.require(qualified(reference.subject, context_of(subject)), AclOperation.READ)
    return schema


async def add(state: State, call: Call, subject: str, request: Json, *, normalize: bool) -> Version:
    """The version of `subject` that has the requested schema; it is proposed if there is none."""
    sent = requested_schema(call, subject, request)
    _check_name(subject)
    normalize = normalize or state.config(subject).get("normalize", False)
    wanted_id = request.get("id", -1)  # A negative id leaves the choice to the registry.
    wanted_number = request.get("version", 0)  # So does version 0.
    is_importing = state.mode(subject) == "IMPORT"
    latest = state.get(subject, LATEST)
    contracts.check_rules(sent.rule_set)
    if not sent.text.strip() and latest:
        # A request without a schema changes only the metadata or rules of the latest version, and is answered with it.
        call.require(subject, AclOperation.READ)
        sent = replace(latest.schema, metadata=sent.metadata, rule_set=sent.rule_set)
    # An imported schema inherits nothing, because it must stay what it was in the other registry.
    schema = contracts.tidied(sent) if is_importing else _completed(state, subject, sent)

    # Look for a version that has the schema already.
    only_number = wanted_number
    if latest and wanted_number == LATEST:
        only_number = latest.number

    def counts(version: Version) -> bool:
        has_number = only_number in (0, version.number)
        has_id = wanted_id < 0 or wanted_id == version.id
        return has_number and has_id and not version.deleted

    variants = schema, sent
    search = Search(state=state, call=call, subject=subject, variants=variants, normalize=normalize, counts=counts)
    found = await search.result(is_exhaustive=False)
    if isinstance(found, Version):
        return found
    schema = found

    # Propose a new one.
    _check_permitted(state, subject, with_id=wanted_id >= 0)
    number = _next_number(state, subject)
    if is_importing:
        if wanted_number > 0:
            number = wanted_number
        return _propose(state, call, subject, schema, number=number, schema_id=wanted_id)
    if wanted_number > 0 and wanted_number != number:
        raise InvalidSchemaError(f"the next version is {number}, not {wanted_number}")
    if wanted_number or contracts.VERSION_PROPERTY in schema.properties:
        schema = contracts.numbered(schema, number)
    await _check_successor(state, call, subject, schema)
    schema_id = _id_for(state, call, context_of(subject), schema)
    return _propose(state, call, subject, schema, number=number, schema_id=schema_id)


def _check_name(subject: str) -> None:
    name = subject.removeprefix(context_of(subject))
    if name in _RESERVED_NAMES or _CONTROL_CHARACTER.search(subject):
        raise RegistryError(Code.INVALID_SUBJECT, f"{subject!r} is not a valid subject")


def _next_number(state: State, subject: str) -> int:
    """A soft-deleted version keeps its number."""
    newest = state.get(subject, LATEST, deleted=True)
    if newest is None:
        return 1
    return newest.number + 1


async def _check_successor(state: State, call: Call, subject: str, schema: Schema) -> None:
    """Raise unless the schema is valid, refers only to active versions, and is compatible with the earlier versions."""
    await check_new(state, call, subject, schema)
    for reference in sliced(schema.references):
        target(state, subject, reference, deleted=False)
    messages = await violations(state, call, subject, schema)
    if messages:
        summary = f'Schema being registered is incompatible with an earlier schema for subject "{subject}"'
        raise RegistryError(Code.INCOMPATIBLE_SCHEMA, f"{summary}, details: [{', '.join(messages)}]")


def _id_for(state: State, call: Call, context: str, schema: Schema) -> int:
    """The id of an equal schema in the context, or else an unused one. The request's own new versions count too."""
    added = [each for each in call.added if context_of(each.subject) == context]
    stored = state.indexed("content", context, schema.guid)
    used_ids = [state.last_ids.get(context, 0), *(each.id for each in added)]
    for each in chain(added, stored):
        if each.schema == schema:
            return each.id
    return max(used_ids) + 1


def _is_explicit(request: Json) -> bool:
    """False if the request means whichever version is the latest."""
    numbers = (each.get("version") for each in (request, *request.get("references", ())))
    return bool(request.get("schema", "").strip()) and LATEST not in numbers


def _completed(state: State, subject: str, schema: Schema) -> Schema:
    """The schema with the metadata and rules that it inherits from the latest version and from the config."""
    latest = state.get(subject, LATEST)
    return contracts.inherited(schema, latest.schema if latest else None, state.config(subject))


def _check_permitted(state: State, subject: str, *, with_id: bool) -> None:
    """Raise unless the subject takes new versions. A request names an id if and only if the mode is IMPORT."""
    state.check_writable(subject)
    is_importing = state.mode(subject) == "IMPORT"
    if with_id and not is_importing:
        raise RegistryError(Code.NOT_PERMITTED, f"Subject {subject} is not in import mode")
    if is_importing and not with_id:
        raise RegistryError(Code.NOT_PERMITTED, f"Subject {subject} is not in read-write mode")
    if any(each.get("frozen") for each in state.associated(subject)):
        raise RegistryError(Code.ASSOCIATION_FROZEN, f"Subject '{subject}' has a frozen association")


def _propose(state: State, call: Call, subject: str, schema: Schema, *, number: int, schema_id: int) -> Version:
    """Add the records of a new version to the call, with those that remove the soft-deleted versions in its way."""
    context = context_of(subject)
    if max(number, schema_id) >= NUMBERS_END:
        raise RegistryError(Code.NOT_PERMITTED, "Ids and versions end at 2^31-1")
    if state.get(subject, number):
        raise RegistryError(Code.NOT_PERMITTED, f"Subject {subject} already has version {number}")
    if state.mode(subject) == "IMPORT":
        _check_imported_id(state, call, context, schema, schema_id)

    soft_deleted = state.get(subject, number, deleted=True)
    if soft_deleted and soft_deleted.id != schema_id:
        call.require(subject, AclOperation.DELETE)
        check_unreferenced(state, [soft_deleted], permanent=True)
        call.records += records.removal([soft_deleted], state.last_ids)
    context_name = context.strip(":")
    if context and context_name not in state.contexts:
        call.records.append(records.of_context(context_name))

    version = Version(subject=subject, number=number, id=schema_id, guid=schema.guid, schema=schema)
    call.added.append(version)
    call.records.append(records.of_version(version))
    # The replaced versions go last, so that a reader never misses the id.
    call.records += records.removal(_replaced_by(state, version), state.last_ids)
    return version


def _check_imported_id(state: State, call: Call, context: str, schema: Schema, schema_id: int) -> None:
    """Raise unless the id belongs to this schema already, or is free and the caller may choose it."""
    added = (each for each in call.added if context_of(each.subject) == context and each.id == schema_id)
    holder = next(chain(added, state.indexed("id", context, str(schema_id))), None)
    if holder is None:
        # All subjects share the ids. This one may be cached for a deleted schema, or be the last of all.
        call.require(context, AclOperation.ALTER_CONFIGS)
    elif holder.schema != schema:
        raise RegistryError(Code.NOT_PERMITTED, f"Id {schema_id} belongs to a different schema")


def _replaced_by(state: State, version: Version) -> list[Version]:
    """The subject's soft-deleted versions of the same schema, except those to which a schema refers."""
    same = state.indexed("id", context_of(version.subject), str(version.id), subject=version.subject)
    soft_deleted = (each for each in same if each.deleted and each.number != version.number)
    return [each for each in soft_deleted if not any(state.referrers(each, deleted=True))]
