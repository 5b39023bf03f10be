"""Finds the schemas of a link's source that this node cannot parse; implements `ports.registry.SchemaCheck`."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from operator import attrgetter
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.schemas.errors import InvalidSchemaError, RegistryError
from raftkafka.schemas.parser import Parser
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.services.registry import resolution
from raftkafka.services.registry.records import decode
from raftkafka.services.registry.state import State
from raftkafka.services.registry.values import Version

KEPT_MAX_BYTES: Final = 256 << 20
_VERSION_BYTES: Final = 2_000
"""With the size of its record, an estimate of the memory that a version and its indexes hold."""
VERDICTS_MAX: Final = 200_000
PARSES_AT_ONCE: Final = 4
"""The sandbox moves a slow schema aside only while others wait."""
SHOWN_MAX_CHARS: Final = 300


class SourceSchemas:
    """The registry of a source, as this cluster's registry would load it.

    `verdicts` outlives a check, so that the next one continues where this one has run out of time. By the hash of a
    schema with its references, it has the reason why that does not parse, or the empty string.
    """

    def __init__(self, verdicts: dict[int, str]) -> None:
        self._verdicts = verdicts
        self._state = State()
        self._kept_bytes = 0
        self._malformed = 0
        self._first_malformed = ""
        self._unexamined = 0
        self._obstacle = ""
        """Why the parser does not work, if that is not the fault of a schema."""
        self._unparsed: list[tuple[Version, str]] = []

    def add(self, offset: int, key: bytes | None, value: bytes | None) -> None:
        if value is not None:
            self._kept_bytes += len(key or b"") + len(value) + _VERSION_BYTES
        if self._kept_bytes > KEPT_MAX_BYTES:
            raise ApiError(ErrorCode.RECORD_LIST_TOO_LARGE, f"they need more than {KEPT_MAX_BYTES >> 20} MiB of memory")
        try:
            self._state.apply(decode(key, value))
        except ValueError as error:
            self._malformed += 1
            self._first_malformed = self._first_malformed or f"offset {offset}: {str(error)[:SHOWN_MAX_CHARS]}"

    async def parse(self) -> None:
        if len(self._verdicts) > VERDICTS_MAX:
            self._verdicts.clear()
        # The newest schemas are the most likely to be in use.
        versions = sorted(self._state.starting_with(""), key=attrgetter("id"), reverse=True)
        self._unexamined = len(versions)
        waiting = iter(versions)
        sandbox = Sandbox()
        parser = Parser(sandbox)
        try:
            await asyncio.gather(*[self._examine(waiting, parser) for _ in range(PARSES_AT_ONCE)])
        finally:
            await sandbox.stop()

    async def _examine(self, waiting: Iterator[Version], parser: Parser) -> None:
        for version in waiting:
            try:
                reason = await self._verdict(version, parser)
            except RegistryError as error:
                self._obstacle = str(error)
                return
            self._unexamined -= 1
            if reason:
                self._unparsed.append((version, reason))

    async def _verdict(self, version: Version, parser: Parser) -> str:
        try:
            source = await in_slices(resolution.source, self._state, version.subject, version.schema)
        except InvalidSchemaError as error:
            return _reason(error)
        key = hash(source)
        if key not in self._verdicts:
            try:
                await parser.ask("text", source, False)
                self._verdicts[key] = ""
            except InvalidSchemaError as error:
                self._verdicts[key] = _reason(error)
        return self._verdicts[key]

    def findings(self, most: int) -> list[str]:
        remarks = []
        if self._unexamined:
            why = self._obstacle or "the time has run out; repeat the check, which continues with these"
            remarks.append(f"{self._unexamined} of the source's schemas are not examined: {why}")
        if self._malformed:
            skipped = f"the registry skips {self._malformed} malformed record(s) of the source's registry"
            remarks.append(f"{skipped}, first at {self._first_malformed}")
        newest_first = sorted(self._unparsed, key=lambda each: each[0].id, reverse=True)  # parses end in any order
        named = newest_first[: most - len(remarks) - 1]
        if len(named) < len(self._unparsed):
            remarks.append(f"{len(self._unparsed) - len(named)} older schemas cannot be parsed here either")
        return remarks + [_sentence(*each) for each in named]


def _reason(error: InvalidSchemaError) -> str:
    return str(error).removeprefix(str(InvalidSchemaError("")))[:SHOWN_MAX_CHARS]


def _sentence(version: Version, reason: str) -> str:
    state = ", deleted" if version.deleted else ""
    name = f"subject {version.subject[:SHOWN_MAX_CHARS]!r} version {version.number} (id {version.id}{state})"
    return f"{name} keeps its id and is served, but cannot be parsed here: {reason}"
