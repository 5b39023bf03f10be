"""Handlers that receive a schema: register it, look it up, or check its compatibility. Layer 4."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace

from raftkafka.registry import contracts, records
from raftkafka.registry.call import Call
from raftkafka.registry.compatibility import violations
from raftkafka.registry.queries import formatted
from raftkafka.registry.resolution import canonical, check_new, check_references_active, parsed
from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, Schema, Version, context_of
from raftkafka.schemas.documents import SCHEMA, Json
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError


def register(state: State, call: Call) -> Json:
    return formatted(state, call, add(state, call.subject(state), call.body(SCHEMA), normalize=call.flag("normalize")))


def lookup(state: State, call: Call) -> Json:
    subject, schema = call.subject(state), Schema.from_json(call.body(SCHEMA))
    versions = state.existing(subject, deleted=call.flag("deleted"))
    normalize = call.flag("normalize") or state.config(subject).get("normalize", False)
    schema = canonical(state, subject, schema, normalize=normalize)
    found = _find(state, versions, schema, normalize=normalize)
    found = found or _find(state, versions, _completed(state, subject, schema), normalize=normalize)
    if found is None:
        raise RegistryError(Code.SCHEMA_NOT_FOUND, "Schema not found")
    return formatted(state, call, found)


def check(state: State, call: Call) -> Json:
    subject, schema = call.subject(state), Schema.from_json(call.body(SCHEMA))
    earlier = state.versions(subject)
    if "version" in call.path:
        if call.version == LATEST:
            earlier = earlier[-1:]
        elif not (earlier := [each for each in earlier if each.number == call.version]):
            raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {call.version} not found.")
    try:
        schema = canonical(state, subject, schema, normalize=call.flag("normalize"))
        check_new(state, subject, schema)
        messages = violations(state, subject, _completed(state, subject, schema), earlier)
    except InvalidSchemaError as error:
        if not call.flag("verbose"):
            raise
        messages = [str(error)]
    return {"is_compatible": not messages, **({"messages": messages} if call.flag("verbose") else {})}


def add(state: State, subject: str, request: Json, *, normalize: bool) -> Version:
    """The version of `subject` that has the requested schema; it is proposed if there is none."""
    if subject.removeprefix(context_of(subject)) in ("", "__GLOBAL", "__EMPTY") or re.search(
        r"[\x00-\x1f\x7f-\x9f]", subject
    ):
        raise RegistryError(Code.INVALID_SUBJECT, f"{subject!r} is not a valid subject")
    normalize = normalize or state.config(subject).get("normalize", False)
    wanted_id, wanted_number = request.get("id", -1), request.get("version", 0)
    importing = state.mode(subject) == "IMPORT"
    active = state.versions(subject)
    sent = Schema.from_json(request)
    contracts.check_rules(sent.rule_set)
    if not sent.text.strip() and active:
        # A request without a schema changes only the metadata or rules of the latest version.
        sent = replace(active[-1].schema, metadata=sent.metadata, rule_set=sent.rule_set)
    sent = canonical(state, subject, sent, normalize=normalize)
    schema = contracts.inherited(sent, None, {}) if importing else _completed(state, subject, sent)

    candidates = (
        active[-1:] if wanted_number == LATEST else [each for each in active if wanted_number in (0, each.number)]
    )
    candidates = [each for each in candidates if wanted_id < 0 or each.id == wanted_id]
    for variant in (schema, sent):
        if found := _find(state, candidates, variant, normalize=normalize):
            return found

    _check_permitted(state, subject, with_id=wanted_id >= 0)
    number = 1 + max((each.number for each in state.versions(subject, deleted=True)), default=0)
    if importing:
        return _propose(state, subject, wanted_number if wanted_number > 0 else number, wanted_id, schema)
    if wanted_number > 0 and wanted_number != number:
        raise InvalidSchemaError(f"the next version is {number}, not {wanted_number}")
    if wanted_number or contracts.VERSION_PROPERTY in schema.properties:
        schema = contracts.numbered(schema, number)
    check_new(state, subject, schema)
    check_references_active(state, subject, schema)
    if messages := violations(state, subject, schema, active):
        raise RegistryError(
            Code.INCOMPATIBLE_SCHEMA,
            f'Schema being registered is incompatible with an earlier schema for subject "{subject}", details: [{", ".join(messages)}]',
        )
    context = context_of(subject)
    known = (each.id for each in state.in_scope(context) if each.schema == schema)
    return _propose(state, subject, number, next(known, state.last_ids.get(context, 0) + 1), schema)


def _completed(state: State, subject: str, schema: Schema) -> Schema:
    active = state.versions(subject)
    return contracts.inherited(schema, active[-1].schema if active else None, state.config(subject))


def _find(state: State, versions: list[Version], wanted: Schema, *, normalize: bool) -> Version | None:
    """The newest of `versions` that equals the canonical schema `wanted`."""
    for each in reversed(versions):
        if each.schema.type != wanted.type or not contracts.matches(wanted, each.schema):
            continue
        # Another registry may have written the stored text: in a different layout, or in a dialect that does not parse here.
        with suppress(InvalidSchemaError):
            stored = canonical(state, each.subject, each.schema, normalize=normalize)
            if (stored.text, stored.references) == (wanted.text, wanted.references):
                return each
            # Generated Avro classes carry their schema with the referenced types inlined.
            if not wanted.references and parsed(state, each.subject, stored).formatted("resolved") == wanted.text:
                return each
    return None


def _check_permitted(state: State, subject: str, *, with_id: bool) -> None:
    state.check_writable(subject)
    if with_id != (state.mode(subject) == "IMPORT"):
        raise RegistryError(
            Code.NOT_PERMITTED, f"Subject {subject} is not in {'import' if with_id else 'read-write'} mode"
        )
    if any(each.get("frozen") for each in state.associated(subject)):
        raise RegistryError(Code.ASSOCIATION_FROZEN, f"Subject '{subject}' has a frozen association")


def _propose(state: State, subject: str, number: int, schema_id: int, schema: Schema) -> Version:
    context = context_of(subject)
    if max(number, schema_id) >= 1 << 31:
        raise RegistryError(Code.NOT_PERMITTED, "Ids and versions end at 2^31-1")
    if any(each.number == number for each in state.versions(subject)):
        raise RegistryError(Code.NOT_PERMITTED, f"Subject {subject} already has version {number}")
    for each in state.in_scope(context):
        if each.id != schema_id:
            continue
        if each.schema != schema:
            raise RegistryError(Code.NOT_PERMITTED, f"Id {schema_id} belongs to a different schema")
        # A schema that is registered again replaces its soft-deleted version.
        if each.subject == subject and each.deleted and not state.referrers(each, deleted=True):
            state.propose(records.tombstone(each))
    if context and context.strip(":") not in state.contexts:
        state.propose(records.of_context(context.strip(":")))
    version = Version(subject=subject, number=number, id=schema_id, guid=schema.guid, schema=schema)
    state.propose(records.of_version(version))
    return version
