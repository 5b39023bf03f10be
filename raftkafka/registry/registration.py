"""Handlers that receive a schema: register it, look it up, or check its compatibility. Layer 4."""

from __future__ import annotations

import re
from dataclasses import replace
from itertools import chain

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced
from raftkafka.registry import contracts, records
from raftkafka.registry.call import Call
from raftkafka.registry.compatibility import violations
from raftkafka.registry.deletion import check_unreferenced
from raftkafka.registry.queries import formatted
from raftkafka.registry.resolution import canonical, check_new, target
from raftkafka.registry.search import search
from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, NUMBERS_END, Schema, Version, context_of, qualified
from raftkafka.schemas.documents import SCHEMA, Json
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError


async def register(state: State, call: Call) -> Json:
    subject, request = call.subject(state, AclOperation.WRITE), call.body(SCHEMA)
    version = await add(state, call, subject, request, normalize=call.flag("normalize"))
    call.is_lasting = _is_explicit(request)
    return await formatted(state, call, version)


async def lookup(state: State, call: Call) -> Json:
    subject, request = call.subject(state, AclOperation.READ, AclOperation.WRITE), call.body(SCHEMA)
    schema, deleted = requested_schema(call, subject, request), call.flag("deleted")
    state.existing(subject, deleted=deleted, last=1)
    normalize = call.flag("normalize") or state.config(subject).get("normalize", False)
    variants = schema, _completed(state, subject, schema)
    found = await search(
        state, call, subject, *variants, normalize=normalize, counts=lambda it: deleted or not it.deleted
    )
    if not isinstance(found, Version):
        raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")
    call.is_lasting = _is_explicit(request)
    return await formatted(state, call, found)


async def check(state: State, call: Call) -> Json:
    subject = call.subject(state, AclOperation.READ, AclOperation.WRITE)
    schema, only = requested_schema(call, subject, call.body(SCHEMA)), None
    if "version" in call.path:
        found = state.get(subject, call.version)
        if found is None and call.version != LATEST:
            raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {call.version} not found.")
        only = [found] if found else []
    try:
        schema = await canonical(state, call, subject, schema, normalize=call.flag("normalize"))
        await check_new(state, call, subject, schema)
        messages = await violations(state, call, subject, _completed(state, subject, schema), only)
    except InvalidSchemaError as error:
        if not call.flag("verbose"):
            raise
        messages = [str(error)]
    return {"is_compatible": not messages, **({"messages": messages} if call.flag("verbose") else {})}


def requested_schema(call: Call, subject: str, request: Json) -> Schema:
    """The caller needs the right to read each subject that it refers to."""
    schema = Schema.from_json(request)
    for reference in sliced(schema.references):
        call.require(qualified(reference.subject, context_of(subject)), AclOperation.READ)
    return schema


async def add(state: State, call: Call, subject: str, request: Json, *, normalize: bool) -> Version:
    """The version of `subject` that has the requested schema; it is proposed if there is none."""
    sent = requested_schema(call, subject, request)
    if subject.removeprefix(context_of(subject)) in ("", "__GLOBAL", "__EMPTY") or re.search(
        r"[\x00-\x1f\x7f-\x9f]", subject
    ):
        raise RegistryError(Code.INVALID_SUBJECT, f"{subject!r} is not a valid subject")
    normalize = normalize or state.config(subject).get("normalize", False)
    wanted_id, wanted_number = request.get("id", -1), request.get("version", 0)
    importing = state.mode(subject) == "IMPORT"
    latest = state.get(subject, LATEST)
    contracts.check_rules(sent.rule_set)
    if not sent.text.strip() and latest:
        # A request without a schema changes only the metadata or rules of the latest version, and is answered with it.
        call.require(subject, AclOperation.READ)
        sent = replace(latest.schema, metadata=sent.metadata, rule_set=sent.rule_set)
    schema = contracts.inherited(sent, None, {}) if importing else _completed(state, subject, sent)
    only = latest.number if latest and wanted_number == LATEST else wanted_number

    def counts(version: Version) -> bool:
        return not version.deleted and only in (0, version.number) and (wanted_id < 0 or wanted_id == version.id)

    if isinstance(
        found := await search(state, call, subject, schema, sent, normalize=normalize, counts=counts), Version
    ):
        return found
    schema = found
    _check_permitted(state, subject, with_id=wanted_id >= 0)
    number = 1 + max((each.number for each in state.versions(subject, deleted=True, last=1)), default=0)
    if importing:
        return _propose(state, call, subject, schema, number=max(wanted_number, 0) or number, schema_id=wanted_id)
    if wanted_number > 0 and wanted_number != number:
        raise InvalidSchemaError(f"the next version is {number}, not {wanted_number}")
    if wanted_number or contracts.VERSION_PROPERTY in schema.properties:
        schema = contracts.numbered(schema, number)
    await check_new(state, call, subject, schema)
    for reference in sliced(schema.references):
        target(state, subject, reference, deleted=False)
    if messages := await violations(state, call, subject, schema):
        raise RegistryError(
            Code.INCOMPATIBLE_SCHEMA,
            f'Schema being registered is incompatible with an earlier schema for subject "{subject}", details: [{", ".join(messages)}]',
        )
    context = context_of(subject)
    added = [each for each in call.added if context_of(each.subject) == context]
    known = (each.id for each in chain(added, state.indexed("content", context, schema.guid)) if each.schema == schema)
    unused = 1 + max([state.last_ids.get(context, 0), *(each.id for each in added)])
    return _propose(state, call, subject, schema, number=number, schema_id=next(known, unused))


def _is_explicit(request: Json) -> bool:
    """False if the request means whichever version is the latest."""
    numbers = (each.get("version") for each in (request, *request.get("references", ())))
    return bool(request.get("schema", "").strip()) and LATEST not in numbers


def _completed(state: State, subject: str, schema: Schema) -> Schema:
    latest = state.get(subject, LATEST)
    return contracts.inherited(schema, latest.schema if latest else None, state.config(subject))


def _check_permitted(state: State, subject: str, *, with_id: bool) -> None:
    state.check_writable(subject)
    if with_id != (state.mode(subject) == "IMPORT"):
        raise RegistryError(
            Code.NOT_PERMITTED, f"Subject {subject} is not in {'import' if with_id else 'read-write'} mode"
        )
    if any(each.get("frozen") for each in state.associated(subject)):
        raise RegistryError(Code.ASSOCIATION_FROZEN, f"Subject '{subject}' has a frozen association")


def _propose(state: State, call: Call, subject: str, schema: Schema, *, number: int, schema_id: int) -> Version:
    context = context_of(subject)
    if max(number, schema_id) >= NUMBERS_END:
        raise RegistryError(Code.NOT_PERMITTED, "Ids and versions end at 2^31-1")
    if state.get(subject, number):
        raise RegistryError(Code.NOT_PERMITTED, f"Subject {subject} already has version {number}")
    if state.mode(subject) == "IMPORT":
        added = (each for each in call.added if (context_of(each.subject), each.id) == (context, schema_id))
        holder = next(chain(added, state.indexed("id", context, str(schema_id))), None)
        if holder is None:
            # All subjects share the ids. This one may be cached for a deleted schema, or be the last of all.
            call.require(context, AclOperation.ALTER_CONFIGS)
        elif holder.schema != schema:
            raise RegistryError(Code.NOT_PERMITTED, f"Id {schema_id} belongs to a different schema")
    if (hidden := state.get(subject, number, deleted=True)) and hidden.id != schema_id:
        call.require(subject, AclOperation.DELETE)
        check_unreferenced(state, [hidden], permanent=True)
        call.records += records.removal([hidden], state.last_ids)
    if context and context.strip(":") not in state.contexts:
        call.records.append(records.of_context(context.strip(":")))
    version = Version(subject=subject, number=number, id=schema_id, guid=schema.guid, schema=schema)
    call.added.append(version)
    call.records.append(records.of_version(version))
    # It replaces the soft-deleted versions of the same schema. They go last, so that a reader never misses the id.
    same = (each for each in state.indexed("id", context, str(schema_id), subject=subject) if each.number != number)
    replaced = [each for each in same if each.deleted and not any(state.referrers(each, deleted=True))]
    call.records += records.removal(replaced, state.last_ids)
    return version
