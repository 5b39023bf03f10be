"""The registry's questions about schemas. The sandbox answers them, and recent answers are remembered. Layer 4."""

from __future__ import annotations

import asyncio
import sys
from hashlib import sha256
from typing import Any, Final, NamedTuple

from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import LimitError
from raftkafka.schemas.formats import Imports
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
    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self._answers: Cache[tuple[Any]] = Cache(ANSWERS_MAX_BYTES)

    async def ask(self, task: str, *arguments: object) -> Any:
        """Call a function of `formats.tasks`. Raises RegistryError: InvalidSchemaError for a bad schema."""
        for source in (each for each in arguments if isinstance(each, Source)):
            if len(source.text) + sum(len(name) + len(text) for name, text in source.imports) > SOURCE_MAX_CHARS:
                raise LimitError(f"it has more than {SOURCE_MAX_CHARS} characters with its references")
        request = encoded((task, arguments))
        key = (sha256(request) if len(request) < 1 << 20 else await asyncio.to_thread(sha256, request)).digest()
        del request
        if (known := self._answers.get(key)) is None:
            known = (answer := await self._sandbox.run(f"tasks:{task}", *arguments),)
            texts = [text for each in answer for text in each] if isinstance(answer, list) else [answer]
            self._answers.put(key, known, 2 * sum(map(sys.getsizeof, texts)))
        return known[0]
