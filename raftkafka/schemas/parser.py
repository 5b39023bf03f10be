"""The registry's questions about schemas. The sandbox answers them, and recent answers are remembered."""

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
    """The sandbox, with a cache of its answers. A request that is decided again asks the same questions."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self._answers: Cache[tuple[Any]] = Cache(ANSWERS_MAX_BYTES)
        """Each answer is in a tuple, because None is an answer too."""

    async def ask(self, task: str, *arguments: object) -> Any:
        """Call a function of `formats.tasks`. Raises RegistryError: InvalidSchemaError for a bad schema."""
        for argument in arguments:
            if isinstance(argument, Source):
                _check_size(argument)
        key = await _digest(encoded((task, arguments)))
        known = self._answers.get(key)
        if known is not None:
            return known[0]
        answer = await self._sandbox.run(f"tasks:{task}", *arguments)
        self._answers.put(key, (answer,), _size_of(answer))
        return answer


def _check_size(source: Source) -> None:
    imported = sum(len(name) + len(text) for name, text in source.imports)
    if len(source.text) + imported > SOURCE_MAX_CHARS:
        raise LimitError(f"it has more than {SOURCE_MAX_CHARS} characters with its references")


async def _digest(request: bytes) -> bytes:
    """A large request is hashed in a thread, so that it does not hold the event loop."""
    if len(request) < 1 << 20:
        return sha256(request).digest()
    return (await asyncio.to_thread(sha256, request)).digest()


def _size_of(answer: Any) -> int:
    """An estimate of the memory of an answer, which is one value or a list of answers."""
    if isinstance(answer, list):
        return sum(map(_size_of, answer))
    return 2 * sys.getsizeof(answer)
