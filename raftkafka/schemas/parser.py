"""The registry's questions about schemas. The sandbox answers them, and recent answers are remembered. Layer 4."""

from __future__ import annotations

import asyncio
from hashlib import sha256
from typing import Any, Final, NamedTuple

from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import LimitError
from raftkafka.schemas.formats import Imports, Problem
from raftkafka.schemas.limits import IMPORTS_MAX, SOURCE_MAX_CHARS
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.worker import framed

ANSWERS_MAX_BYTES: Final = 32 << 20
_AT_ONCE_MAX_CHARS: Final = 1 << 18


class Source(NamedTuple):
    """A schema with all that it refers to."""

    type: str
    text: str
    imports: Imports = ()


class Parser:
    """Every method raises RegistryError: InvalidSchemaError for a schema that is invalid or beyond a limit."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self._answers: Cache[tuple[Any]] = Cache(ANSWERS_MAX_BYTES)

    async def text(self, source: Source, *, normalize: bool) -> str:
        """The canonical text, which is stored and compared."""
        text: str = await self._ask("tasks:text", source, normalize)
        return text

    async def check_new(self, source: Source, *, defaults: bool) -> None:
        """Apply the rules that only new schemas must meet."""
        await self._ask("tasks:check_new", source, defaults)

    async def formatted(self, source: Source, form: str) -> str | None:
        """The text for `?format=form`, or None if this format has no such form."""
        text: str | None = await self._ask("tasks:formatted", source, form)
        return text

    async def problems(self, reader: Source, writer: Source) -> list[Problem]:
        """Empty if `reader` can read the data of `writer`. Both have the same type."""
        return [Problem(*each) for each in await self._ask("tasks:problems", reader, writer)]

    async def _ask(self, task: str, *arguments: object) -> Any:
        def digest() -> bytes:
            return sha256(framed((task, arguments))).digest()

        size = sum(_checked_size(each) for each in arguments if isinstance(each, Source))
        key = digest() if size <= _AT_ONCE_MAX_CHARS else await asyncio.to_thread(digest)
        if (known := self._answers.get(key)) is None:
            known = (answer := await self._sandbox.run(task, *arguments),)
            texts = [text for each in answer for text in each] if isinstance(answer, list) else [answer]
            self._answers.put(key, known, 2 * sum(each.__sizeof__() for each in texts))
        return known[0]


def _checked_size(source: Source) -> int:
    size = len(source.text) + sum(len(name) + len(text) for name, text in source.imports)
    if len(source.imports) > IMPORTS_MAX or size > SOURCE_MAX_CHARS:
        raise LimitError(f"it has more than {IMPORTS_MAX} references, or {SOURCE_MAX_CHARS} characters with them")
    return size
