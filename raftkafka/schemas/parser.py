"""The registry's questions about schemas. The sandbox answers them, and recent answers are remembered. Layer 4."""

from __future__ import annotations

from typing import NamedTuple

from raftkafka.schemas.formats import Imports, Problem
from raftkafka.schemas.sandbox import Sandbox


class Source(NamedTuple):
    """A schema with all that it refers to."""

    type: str
    text: str
    imports: Imports = ()


class Parser:
    """Every method raises RegistryError: InvalidSchemaError for a schema that is invalid or beyond a limit."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox

    async def text(self, source: Source, *, normalize: bool) -> str:
        """The canonical text, which is stored and compared."""
        text: str = await self._sandbox.run("tasks:text", source, normalize)
        return text

    async def check_new(self, source: Source, *, defaults: bool) -> None:
        """Apply the rules that only new schemas must meet."""
        await self._sandbox.run("tasks:check_new", source, defaults)

    async def formatted(self, source: Source, form: str) -> str | None:
        """The text for `?format=form`, or None if this format has no such form."""
        text: str | None = await self._sandbox.run("tasks:formatted", source, form)
        return text

    async def problems(self, reader: Source, writer: Source) -> list[Problem]:
        """Empty if `reader` can read the data of `writer`. Both have the same type."""
        return [Problem(*each) for each in await self._sandbox.run("tasks:problems", reader, writer)]
