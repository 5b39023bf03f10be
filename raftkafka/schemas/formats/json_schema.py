"""JSON Schema. `jsonschema` validates a schema and `referencing` resolves its `$ref`s, without network access. Layer 4."""

from __future__ import annotations

from typing import Any, Self

from jsonschema import Draft7Validator
from jsonschema.exceptions import best_match
from jsonschema.validators import validator_for
from referencing import Registry, Resource
from referencing.exceptions import Unresolvable
from referencing.jsonschema import specification_with

from raftkafka.schemas.documents import compact, decoded
from raftkafka.schemas.formats import Imports, Parsed, Problem
from raftkafka.schemas.formats.json_changes import Comparison
from raftkafka.schemas.formats.json_nodes import Graph


class ParsedSchema(Parsed):
    """A valid JSON Schema whose references all resolve. The constructor raises ValueError."""

    def __init__(self, text: str, imports: Imports) -> None:
        self._document = decoded(text)
        draft = _draft(self._document)
        root = _resource(self._document)
        sources = {name.removesuffix("#"): _resource(decoded(source)) for name, source in imports}

        def retrieve(uri: str) -> Resource[Any]:
            # The name of a reference may be relative to the `$id` of the schema that uses it.
            for name, source in sources.items():
                if f"/{uri}".endswith(f"/{name.lstrip('./')}"):
                    return source
            metaschema = _draft({"$schema": uri}).META_SCHEMA
            if metaschema["$schema"].removesuffix("#") != uri:
                raise LookupError(uri)
            return _resource(metaschema)

        registry: Registry[Any] = Registry(retrieve=retrieve).with_resources(sources.items())  # type: ignore[call-arg]
        try:
            self._root = Graph(_specification(draft)).node(self._document, registry.resolver_with_root(root))
        except Unresolvable as error:
            raise ValueError(f"$ref {error.ref!r} is neither in the schema nor among its references") from None
        except (TypeError, AttributeError):
            # The metaschema does not check keywords of other drafts, or values that only a `$ref` makes a schema.
            raise ValueError("a subschema or the target of a $ref is malformed") from None
        self.validator: Any = draft(self._document, registry=registry)
        """Validates documents. It resolves a `$ref` only within the schema and its references."""

    def text(self, *, normalize: bool) -> str:
        return compact(self._document, sort=normalize)

    def problems_reading(self, writer: Self) -> list[Problem]:
        return Comparison().problems(writer._root, self._root, "#")


def _draft(document: Any) -> Any:
    """The validator class of the declared draft; draft 7 by default."""
    if isinstance(document, dict) and isinstance(document.get("$schema"), str):
        return validator_for(document, default=Draft7Validator)
    return Draft7Validator


def _specification(draft: Any) -> Any:
    return specification_with(draft.META_SCHEMA["$schema"])


def _resource(document: Any) -> Resource[Any]:
    """Check a document against the metaschema of its draft. Raises ValueError."""
    draft = _draft(document)
    # `check_schema` would also reject patterns that Python's `re` cannot compile, such as \p{L}.
    errors = draft(draft.META_SCHEMA).iter_errors(document)
    # Empty or repetitive lists, such as `"required": []` in draft 4, are common and harmless.
    error = best_match(each for each in errors if each.validator not in ("minItems", "uniqueItems"))
    if error:
        raise ValueError(f"{error.json_path}: {error.message}")
    resource: Resource[Any] = _specification(draft).create_resource(document)
    return resource
