"""The interface of a schema format. A format's module and libraries load on first use."""

from __future__ import annotations

import signal
import sys
from collections.abc import Sequence
from importlib import import_module
from types import ModuleType
from typing import Final, Literal, NamedTuple, Protocol, Self

from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError

MODULES: Final = {"JSON": "json_schema", "PROTOBUF": "protobuf", "AVRO": "avro"}
CACHED_MAX_BYTES: Final = 128 << 20
_PARSED_BYTES: Final = 64 << 10
_PARSED_BYTES_PER_CHAR: Final = 50
"""With `_PARSED_BYTES`, an estimate of the memory that a parsed schema holds."""

Imports = tuple[tuple[str, str], ...]
"""The name and text of each direct or indirect reference; each follows those that it depends on."""
Origin = Literal["earlier", "any", "other"]
"""The source of a stored text: only release 0.4.0, any release, or else a later release or another registry."""


class Problem(NamedTuple):
    """A reason why a reader cannot read a writer's data. `type` is Confluent's name for it."""

    type: str
    path: str
    detail: str = ""


class Parsed(Protocol):
    """A valid schema of any format, as the registry's tasks use it."""

    def text(self, *, normalize: bool) -> str:
        """The canonical text, which is stored and compared."""

    def meaning(self) -> str:
        """A text that is equal for all spellings of this schema, such as the one that Java prints. It is never stored.

        It differs for two schemas that a reader or generated code could tell apart.
        """
        return self.text(normalize=False)

    def earlier_texts(self, *, normalize: bool) -> tuple[str, ...]:
        """What earlier releases have stored for this source, where that differs from `text`."""
        return ()

    def origin(self) -> Origin:
        """Which releases can have stored exactly this source."""
        return "any"

    def other_countings(self) -> list[tuple[str, str]]:
        """The sources that differ from this one only in the indexes of their messages, each after one such message."""
        return []

    def check_new(self, *, defaults: bool, earlier: Sequence[Self] = ()) -> None:
        """Apply the rules that only new schemas must meet, if the format has any. Raises InvalidSchemaError.

        `earlier` has the subject's latest version, if that is valid and of this format. What it has may stay.
        """

    def formatted(self, form: str) -> str | None:
        """The text for `?format=form`, or None if this format has no such form."""
        return None

    def problems_reading(self, writer: Self) -> list[Problem]:
        """Empty if this schema can read the data of `writer`."""


_parsed: Final[Cache[Parsed]] = Cache(CACHED_MAX_BYTES)


def load(module: str) -> ModuleType:
    """A module of this package. The timers of the running task pause while it is imported."""
    if loaded := sys.modules.get(f"{__name__}.{module}"):
        return loaded
    left = {timer: signal.setitimer(timer, 0) for timer in (signal.ITIMER_PROF, signal.ITIMER_VIRTUAL)}
    try:
        return import_module(f"{__name__}.{module}")
    except ModuleNotFoundError as error:
        message = f"Schemas of this type need the module {error.name}: pip install 'raftkafka[registry]'"
        raise RegistryError(Code.MISSING_LIBRARY, message) from None
    except (ImportError, OSError) as error:
        raise RegistryError(Code.FAILED, f"The schema parser cannot load its library: {error}") from None
    finally:
        for timer, setting in left.items():
            signal.setitimer(timer, *setting)


def parse(schema_type: str, text: str, imports: Imports = ()) -> Parsed:
    """Raises RegistryError: InvalidSchemaError for a schema that is invalid."""
    if (cached := _parsed.get((schema_type, text, imports))) is not None:
        return cached
    if schema_type not in MODULES:
        raise InvalidSchemaError(f"schemaType {schema_type!r} is not one of {', '.join(MODULES)}")
    if not text.strip():
        raise InvalidSchemaError("it is empty")
    try:
        parsed: Parsed = load(MODULES[schema_type]).ParsedSchema(text, imports)
    except RecursionError:
        raise InvalidSchemaError("it is nested too deeply") from None
    except ValueError as error:
        raise InvalidSchemaError(error) from None
    size = len(text) + sum(len(source) for _, source in imports)
    _parsed.put((schema_type, text, imports), parsed, _PARSED_BYTES + _PARSED_BYTES_PER_CHAR * size)
    return parsed
