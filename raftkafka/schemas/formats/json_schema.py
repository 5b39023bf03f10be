"""JSON Schema. `referencing` resolves its `$ref`s, without network access.

Only what a value can reach must be well formed. Annotations and unused definitions may be anything.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Self

from referencing import Registry, Resource
from referencing.exceptions import Unresolvable

from raftkafka.schemas.documents import Json, compact, decoded
from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import Imports, Parsed, Problem
from raftkafka.schemas.formats.json_changes import Comparison
from raftkafka.schemas.formats.json_drafts import Draft, declared_draft, default_draft, walk
from raftkafka.schemas.formats.json_graph import Graph
from raftkafka.schemas.formats.json_keywords import check_usable, faults
from raftkafka.schemas.formats.json_text import comparable, loaded, printed


class ParsedSchema(Parsed):
    """A usable JSON Schema whose references all resolve. The constructor raises ValueError."""

    def __init__(self, text: str, imports: Imports) -> None:
        self._source = text
        self._document = loaded(text)
        try:
            self._text = printed(self._document)
            self._text.encode()
        except UnicodeEncodeError as error:  # an escaped lone surrogate parses, but cannot be stored
            raise ValueError(f"malformed JSON: {error}") from None
        self._draft = declared_draft(self._document) or default_draft()
        check_usable(self._document, self._draft)
        try:
            self._link(imports, has_inner_ids=True)
        except Unresolvable as error:
            # Confluent's registry looks for "#/definitions/a" in the whole document, also below an inner `$id`.
            try:
                self._link(imports, has_inner_ids=False)
            except Unresolvable:
                raise ValueError(f"$ref {error.ref!r} is neither in the schema nor among its references") from None

    def text(self, *, normalize: bool) -> str:
        return printed(self._document, sort=True) if normalize else self._text

    def meaning(self) -> str:
        return comparable(self._document)

    def earlier_texts(self, *, normalize: bool) -> tuple[str, ...]:
        """Releases up to 0.4.0 rounded each number to a double."""
        with suppress(ValueError):
            rounded = compact(decoded(self._source), sort=normalize)
            if rounded != self.text(normalize=normalize):
                return (rounded,)
        return ()

    def check_new(self, *, defaults: bool, earlier: Sequence[Self] = ()) -> None:
        found = self._faults()
        if not found:
            return
        known = {fault for each in earlier for fault in each._faults()}
        for fault in found:
            if fault not in known:
                raise InvalidSchemaError(fault)

    def problems_reading(self, writer: Self) -> list[Problem]:
        return Comparison().problems(writer._root, self._root, "#")

    def _faults(self) -> list[str]:
        """What a new schema must not have, in the parts of this document that a value can reach."""
        reached = filter(self._graph.has_reached, walk(self._linked))
        return self._graph.faults + [fault for each in reached for fault in faults(each, self._draft)]

    def _link(self, imports: Imports, *, has_inner_ids: bool) -> None:
        """Resolve the references, and build the graph and the validator. Raises Unresolvable or ValueError."""

        def resource(text: str) -> Resource[Any]:
            return _resource(text, self._draft, has_inner_ids=has_inner_ids)

        root = resource(self._source)
        sources = {name.removesuffix("#"): resource(source) for name, source in imports}

        def retrieve(uri: str) -> Resource[Any]:
            # The name of a reference may be relative to the `$id` of the schema that uses it.
            for name, source in sources.items():
                if f"/{uri}".endswith(f"/{name.lstrip('./')}"):
                    return source
            named = declared_draft({"$schema": uri})
            if named is None:
                raise LookupError(uri)
            return resource(compact(named.standard.META_SCHEMA))

        registry: Registry[Any] = Registry(retrieve=retrieve).with_resources(sources.items())  # type: ignore[call-arg]
        resolver = registry.resolver_with_root(root)
        self._linked = root.contents
        self._graph = Graph(declared_draft(self._document))
        self._root = self._graph.node(root.contents, resolver)
        self.validator: Any = self._draft.exact(root.contents, registry=registry, _resolver=resolver)
        """Validates documents with exact numbers. It resolves a `$ref` only within the schema and its references."""


def _resource(text: str, outer: Draft, *, has_inner_ids: bool) -> Resource[Any]:
    """A document as the libraries can use it. `outer` is the draft of the schema that refers to it."""
    document = loaded(text)
    if not isinstance(document, dict | bool):
        raise ValueError("a JSON Schema must be an object, true or false")
    draft = declared_draft(document) or outer
    for schema in walk(document):
        own = declared_draft(schema) or draft
        schema.pop("$schema", None)
        if own is not outer:
            schema["$schema"] = own.uri
        _tidy_ids(schema, draft, keeps_base=has_inner_ids or schema is document)
    resource: Resource[Any] = draft.specification.create_resource(document)
    return resource


def _tidy_ids(schema: Json, draft: Draft, *, keeps_base: bool) -> None:
    """Remove the ids that are no base for references. Generators write the pointer of each subschema into its `$id`."""
    for key in ("$id", "id"):
        name = schema.get(key, {})
        if isinstance(name, dict):  # a group of definitions may have one of this name
            continue
        if not isinstance(name, str) or not name.strip("#"):
            del schema[key]
        elif not name.startswith("#"):
            if not keeps_base:
                del schema[key]
        elif draft.is_modern:
            schema.setdefault("$anchor", schema.pop(key).removeprefix("#"))
