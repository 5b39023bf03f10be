"""The one decoder of keys, values and headers, for display, search, filters and export. Layer 4."""

from __future__ import annotations

import sys
import time
from asyncio.tasks import sleep
from bisect import bisect, insort
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final, Literal
from urllib.parse import quote
from uuid import UUID

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record
from raftkafka.schemas.cache import Cache
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError
from raftkafka.schemas.parser import Source
from raftkafka.schemas.plain import plain
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.translation import translated

Format = Literal["text", "json", "avro", "protobuf", "json-schema", "bytes"]
_Name = tuple[int | str, str]
"""The id of a schema and the subject that selects its context, or a guid and no subject."""

SLICE_S: Final = 0.005
INLINE_BYTES_MAX: Final = 16 << 10
CACHE_BYTES_MAX: Final = 8 << 20
RETRY_S: Final = 5
MISSES_MAX: Final = {True: 8, False: 200}
"""Unknown ids that suspend the lookup of higher ones for `RETRY_S`; True: for bytes that may begin with zero by chance."""


@frozen
class Decoded:
    format: Format
    text: str | None
    """What a person reads: JSON without needless escapes, unless the format is `text`. None for `bytes`."""
    schema_id: int | None = None
    problem: str | None = None
    """Why the schema could not be applied. Bytes that name no schema have no problem."""


@frozen
class DecodedRecord:
    """None stands for null."""

    key: Decoded | None
    value: Decoded | None
    headers: tuple[tuple[str, Decoded | None], ...]


class Decoder:
    """Remembers schemas, so one decoder serves the rights of one caller."""

    def __init__(self, registry: RegistryClient, sandbox: Sandbox, now: Callable[[], float] = time.monotonic) -> None:
        self._registry, self._sandbox, self._now = registry, sandbox, now
        self._known: Cache[Source | str] = Cache(CACHE_BYTES_MAX)
        """A schema or the reason for its absence, by its name; a reason that may pass, by the period too."""
        self._misses: dict[tuple[str, bool], list[int]] = {}
        self._outage, self._retry_at = "", 0.0
        self._pause_at = 0.0

    async def decode(self, topic: str, records: Sequence[Record]) -> list[DecodedRecord]:
        """One result for each record. A record that cannot be decoded raises nothing and harms no other."""
        parts: list[Decoded | None] = []
        waiting: dict[_Name | None, dict[int, bytes]] = {}
        for record in records:
            headers = dict(record.headers)
            for index, (role, content) in enumerate((("key", record.key), ("value", record.value), *record.headers)):
                await self._pause()
                name, body = None, content
                if index < 2 and content is not None:
                    name, body = _split(f"{topic}-{role}", content, headers.get(f"__{role}_schema_id"))
                if body is None or (name is None and len(body) <= INLINE_BYTES_MAX):
                    parts.append(None if body is None else _plain(body))
                else:
                    waiting.setdefault(name, {})[len(parts)] = body
                    parts.append(None)
        # Registries count their ids from 1, so the lowest ones get the lookups if there are too many.
        for name in sorted(waiting, key=lambda each: each[0] if each and each[1] else 0):
            places, bodies = zip(*waiting[name].items(), strict=True)
            for place, each in zip(places, await self._read(name, bodies), strict=True):
                parts[place] = each
        results, rest = [], iter(parts)
        for record in records:
            await self._pause()
            key, value, named = next(rest), next(rest), []
            for header, _ in record.headers:
                await self._pause()
                named.append((header, next(rest)))
            results.append(DecodedRecord(key=key, value=value, headers=tuple(named)))
        return results

    async def _read(self, name: _Name | None, bodies: Sequence[bytes]) -> list[Decoded]:
        number = int(name[0]) if name and name[1] else None
        # A 64-bit number also begins with a zero byte.
        is_guess = number is not None and (number >= 1 << 24 or all(len(each) == 3 for each in bodies))
        source = None if name is None else await self._source(name, is_guess=is_guess)

        def failed(reason: str) -> Decoded:
            doubt = "Perhaps a number or other bytes without a schema. " if is_guess else ""
            return Decoded(format="bytes", text=None, schema_id=None if is_guess else number, problem=doubt + reason)

        if not isinstance(source, str):
            return [
                failed(each) if isinstance(each, str) else Decoded(format=each[0], text=each[1], schema_id=number)
                async for each in translated(self._sandbox, "records:read", source, bodies)
            ]
        results = []
        for body in bodies:  # JSON is readable without its schema
            await self._pause()
            found = _plain(body) if len(body) <= INLINE_BYTES_MAX else (await self._read(None, [body]))[0]
            is_json = found.format == "json" and not body[:1].isspace() and not (is_guess and number == 0)
            results.append(replace(found, format="json-schema", schema_id=number) if is_json else failed(source))
        return results

    async def _source(self, name: _Name, *, is_guess: bool) -> Source | str:
        """The schema, or the reason for its absence."""
        now, lead = self._now(), f"Schema {name[0]} is not available: "
        if now >= self._retry_at:
            self._outage, self._misses = "", {}
        if known := self._known.get(name) or self._known.get((name, now // RETRY_S)):
            return known
        misses, number = self._misses.setdefault((name[1], is_guess), []), int(name[0]) if name[1] else 0
        if self._outage or bisect(misses, number) >= MISSES_MAX[is_guess]:
            return lead + (self._outage or "it was not looked up, because many lower ids in this topic are unknown")
        try:
            source = await self._fetch(name)
        except (RaftKafkaError, OSError) as error:
            reason = " ".join(str(error).split())[:300] or "the registry does not answer"
            if not isinstance(error, RegistryError) or error.code in (Code.FORWARDING_FAILED, Code.STORE_TIMED_OUT):
                self._outage = reason
            insort(misses, number)
            self._retry_at = self._now() + RETRY_S
            # An id never names another schema, so an invalid one stays invalid.
            is_final = isinstance(error, InvalidSchemaError)
            self._known.put(name if is_final else (name, self._now() // RETRY_S), lead + reason, 1_000)
            return lead + reason
        size = sum(map(sys.getsizeof, (source.text, *(text for _, text in source.imports))))
        self._known.put(name, source, size)
        return source

    async def _fetch(self, name: _Name) -> Source:
        path = f"/schemas/{'ids' if name[1] else 'guids'}/{name[0]}?"
        try:
            _, source = await self._registry.source(path + (name[1] and f"subject={quote(name[1])}&"))
        except RegistryError as error:
            if not name[1] or error.code.status != 404:
                raise
            # Some registries take the subject as a filter, and a producer may name its subjects differently.
            _, source = await self._registry.source(path)
        await self._sandbox.run("records:read", source, [])  # an unusable schema fails once, not for each record
        return source

    async def _pause(self) -> None:
        if time.monotonic() > self._pause_at:
            await sleep(0)
            self._pause_at = time.monotonic() + SLICE_S


def _plain(content: bytes) -> Decoded:
    form, text = plain(content)
    return Decoded(format=form, text=text)


def _split(subject: str, content: bytes, header: bytes | None) -> tuple[_Name | None, bytes]:
    """The schema that a key or value names, and the bytes that follow the name. A header holds the whole prefix."""
    if header and header[0] == 1 and len(header) >= 17:
        return (str(UUID(bytes=header[1:17])), ""), header[17:] + content
    if header and header[0] == 0 and len(header) >= 5:
        content = header + content
    if len(content) >= 5 and content[0] == 0:
        return (int.from_bytes(content[1:5]), subject), content[5:]
    return None, content
