"""The metadata and rule sets of schemas. The registry stores and merges rules; clients run them."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.slices import sliced, sliced_sort
from raftkafka.schemas.documents import RULE_PHASES, Json
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry.values import Schema

VERSION_PROPERTY: Final = "confluent:version"
_MIGRATION_MODES: Final = ("UPGRADE", "DOWNGRADE", "UPDOWN")
_RECORD_MODES: Final = ("WRITE", "READ", "WRITEREAD")
_KINDS: Final = ("TRANSFORM", "CONDITION")


def inherited(schema: Schema, previous: Schema | None, config: Json) -> Schema:
    """Take omitted metadata and rules from the previous version, then merge the config's defaults and overrides."""
    metadata = schema.metadata
    rule_set = schema.rule_set
    if previous is not None and metadata is None:
        metadata = previous.metadata
    if previous is not None and rule_set is None:
        rule_set = previous.rule_set
    return replace(
        schema,
        metadata=_merged_metadata(config.get("defaultMetadata"), metadata, config.get("overrideMetadata")),
        rule_set=_merged_rules(config.get("defaultRuleSet"), rule_set, config.get("overrideRuleSet")),
    )


def numbered(schema: Schema, number: int) -> Schema:
    """The schema with its version number as a property."""
    return replace(schema, metadata=_merged_metadata(schema.metadata, {"properties": {VERSION_PROPERTY: str(number)}}))


def unnumbered(schema: Schema) -> Schema:
    """The schema as lookups compare it: without the version property, and with metadata and rules in one layout."""
    if schema.metadata is None and schema.rule_set is None:
        return schema
    properties = dict(schema.properties)
    properties.pop(VERSION_PROPERTY, None)
    metadata = (schema.metadata or {}) | {"properties": properties}
    return tidied(replace(schema, metadata=metadata))


def tidied(schema: Schema) -> Schema:
    """The schema with its own metadata and rules, in the layout in which they are stored."""
    return inherited(schema, previous=None, config={})


def matches(wanted: Schema, stored: Schema) -> bool:
    """Whether metadata and rules are equal. The version property counts only if `wanted` has it."""
    wanted_number = wanted.properties.get(VERSION_PROPERTY)
    if wanted_number is not None and wanted_number != stored.properties.get(VERSION_PROPERTY):
        return False
    wanted = unnumbered(wanted)
    stored = unnumbered(stored)
    return wanted.metadata == stored.metadata and wanted.rule_set == stored.rule_set


def check_rules(rule_set: Json | None) -> None:
    """Raise RegistryError unless each rule has a unique name in its phase, and a mode and kind that fit the phase."""
    if rule_set is None:
        return
    for phase in RULE_PHASES:
        rules = rule_set.get(phase, [])
        names = {rule.get("name") for rule in rules}
        if not all(names) or len(names) < len(rules):
            raise RegistryError(Code.INVALID_RULE_SET, f"Each rule in {phase} needs a unique name")
        modes = _MIGRATION_MODES if phase == "migrationRules" else _RECORD_MODES
        for rule in rules:
            _check_choice(rule, "mode", modes)
            _check_choice(rule, "kind", _KINDS)


def _check_choice(rule: Json, key: str, allowed: tuple[str, ...]) -> None:
    if key in rule and rule[key] not in allowed:
        message = f"The {key} of rule '{rule['name']:.1000}' must be one of {', '.join(allowed)}"
        raise RegistryError(Code.INVALID_RULE_SET, message)


def _merged_metadata(*layers: Json | None) -> Json | None:
    """A later layer overrides an earlier one. The result is sorted, so that equal metadata gives the same guid."""
    tags: Json = {}
    properties: Json = {}
    sensitive: set[str] = set()
    for layer in filter(None, layers):
        tags |= {path: sorted(set(names)) for path, names in sliced(layer.get("tags", {}).items())}
        properties |= layer.get("properties", {})
        sensitive.update(layer.get("sensitive", ()))
    merged = {
        "tags": {path: tags[path] for path in sliced(sliced_sort(list(tags)))},
        "properties": {key: properties[key] for key in sliced(sliced_sort(list(properties)))},
        "sensitive": sliced_sort(list(sensitive)),
    }
    return {key: value for key, value in merged.items() if value} or None


def _merged_rules(*layers: Json | None) -> Json | None:
    """A later rule replaces an earlier one of the same name."""
    merged: Json = {}
    for layer in filter(None, layers):
        for phase in RULE_PHASES:
            rules = layer.get(phase)
            if not rules:
                continue
            names = {rule.get("name") for rule in rules}
            kept = [rule for rule in merged.get(phase, ()) if rule.get("name") not in names]
            added = [rule | {"disabled": rule.get("disabled", False)} for rule in sliced(rules)]
            merged[phase] = kept + added
        if "enableAt" in layer:
            merged["enableAt"] = layer["enableAt"]
    return merged or None
