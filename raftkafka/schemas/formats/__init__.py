"""The interface of a schema format. A format's module and libraries load on first use. Layer 4."""

from __future__ import annotations

from functools import lru_cache
from importlib import import_module
from typing import Final, NamedTuple, Protocol, Self

from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError

MODULES: Final = {"JSON": "json_schema", "PROTOBUF": "protobuf", "AVRO": "avro"}
CACHED_MAX: Final = 1024

Imports = tuple[tuple[str, str], ...]
"""The name and text of each direct or indirect reference; each follows those that it depends on."""


class Problem(NamedTuple):
    """A reason why a reader cannot read a writer's data. `type` is Confluent's name for it."""

    type: str
    path: str
    detail: str = ""


class Parsed(Protocol):
    def text(self, *, normalize: bool) -> str:
        """The canonical text, which is stored and compared."""

    def check_new(self, *, defaults: bool) -> None:
        """Apply the rules that only new schemas must meet. Raises InvalidSchemaError."""

    def formatted(self, form: str) -> str | None:
        """The text for `?format=form`, or None if this format has no such form."""

    def problems_reading(self, writer: Self) -> list[Problem]:
        """Empty if this schema can read the data of `writer`."""


@lru_cache(maxsize=CACHED_MAX)
def parse(schema_type: str, text: str, imports: Imports = ()) -> Parsed:
    """The cache spans registries, because most tests of a suite register the same schemas."""
    if schema_type not in MODULES:
        raise InvalidSchemaError(f"schemaType {schema_type!r} is not one of {', '.join(MODULES)}")
    if not text.strip():
        raise InvalidSchemaError("it is empty")
    try:
        parsed: Parsed = import_module(f"{__name__}.{MODULES[schema_type]}").ParsedSchema(text, imports)
    except ModuleNotFoundError as error:
        message = f"{schema_type} schemas need the module {error.name}: pip install 'raftkafka[registry]'"
        raise RegistryError(Code.MISSING_LIBRARY, message) from None
    except RecursionError:
        raise InvalidSchemaError("it is nested too deeply") from None
    except ValueError as error:
        raise InvalidSchemaError(error) from None
    return parsed
