"""The registry's questions about schemas. The sandbox answers them, and recent answers are remembered. Layer 4."""

from __future__ import annotations

import asyncio
import sys
from hashlib import sha256
from typing import Any, Final, NamedTuple

from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import LimitError
from raftkafka.schemas.formats import Imports, Problem
from raftkafka.schemas.limits import SOURCE_MAX_CHARS
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.worker import encoded

ANSWERS_MAX_BYTES: Final = 32 << 20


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
        for source in (each for each in arguments if isinstance(each, Source)):
            if len(source.text) + sum(len(name) + len(text) for name, text in source.imports) > SOURCE_MAX_CHARS:
                raise LimitError(f"it has more than {SOURCE_MAX_CHARS} characters with its references")
        request = encoded((task, arguments))
        key = (sha256(request) if len(request) < 1 << 20 else await asyncio.to_thread(sha256, request)).digest()
        del request
        if (known := self._answers.get(key)) is None:
            known = (answer := await self._sandbox.run(task, *arguments),)
            texts = [text for each in answer for text in each] if isinstance(answer, list) else [answer]
            self._answers.put(key, known, 2 * sum(map(sys.getsizeof, texts)))
        return known[0]
