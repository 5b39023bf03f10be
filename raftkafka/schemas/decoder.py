"""The one decoder of keys, values and headers, for display, search, filters and export. Layer 4."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from typing import Final, Literal
from urllib.parse import quote
from uuid import UUID

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record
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
INLINE_BYTES_MAX: Final = 32 << 10
CACHE_BYTES_MAX: Final = 8 << 20
RETRY_S: Final = 5
RETRY_INVALID_S: Final = 60
GUESSES_MAX: Final = 8
"""The failed lookups in `RETRY_S` for bytes that probably begin with zero by chance."""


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
        self._known: dict[_Name, tuple[Source | str, float, int]] = {}
        """A schema or the reason for its absence, its expiry and its size; the oldest comes first."""
        self._known_bytes = 0
        self._outage = ("", 0.0)
        self._wrong_guesses: list[float] = []
        self._pause_at = 0.0

    async def decode(self, topic: str, records: Sequence[Record]) -> list[DecodedRecord]:
        """One result for each record. A record that cannot be decoded raises nothing and harms no other."""
        parts: list[Decoded | None] = []
        waiting: dict[_Name | None, dict[int, bytes]] = {}
        likely: set[_Name | None] = set()
        for record in records:
            headers = dict(record.headers)
            for index, (role, content) in enumerate((("key", record.key), ("value", record.value), *record.headers)):
                await self._pause()
                if content is None:
                    parts.append(None)
                    continue
                name, body = None, content
                if index < 2:
                    name, body = _split(f"{topic}-{role}", content, headers.get(f"__{role}_schema_id"))
                if name is None and len(body) <= INLINE_BYTES_MAX:
                    form, text = plain(body)
                    parts.append(Decoded(format=form, text=text))
                    continue
                # A 64-bit number also begins with a zero byte, and registries count their ids from 1.
                if name is not None and (isinstance(name[0], str) or (len(content) != 8 and name[0] < 1 << 24)):
                    likely.add(name)
                waiting.setdefault(name, {})[len(parts)] = body
                parts.append(None)
        for name, bodies in waiting.items():
            source = None if name is None else await self._source(name, is_guess=name not in likely)
            number = name[0] if name is not None and isinstance(name[0], int) else None
            for place, each in zip(bodies, await self._read(source, number, list(bodies.values())), strict=True):
                parts[place] = each
        results, rest = [], iter(parts)
        for record in records:
            await self._pause()
            key, value, *others = [next(rest) for _ in range(2 + len(record.headers))]
            named = tuple([(header[0], each) for header, each in zip(record.headers, others, strict=True)])
            results.append(DecodedRecord(key=key, value=value, headers=named))
        return results

    async def _read(self, source: Source | str | None, number: int | None, bodies: list[bytes]) -> list[Decoded]:
        """`source` is a schema, the reason for its absence, or None if the bodies name no schema."""
        results = []
        if isinstance(source, str):
            for body in bodies:
                await self._pause()
                # JSON is readable without its schema.
                if not body.startswith((b"{", b"[", b'"', b"\xef\xbb\xbf")):
                    form, text = "bytes", None
                elif len(body) <= INLINE_BYTES_MAX:
                    form, text = plain(body)
                else:
                    [large] = await self._read(None, None, [body])
                    form, text = large.format, large.text
                results.append(
                    Decoded(format="json-schema", text=text, schema_id=number)
                    if form == "json"
                    else Decoded(format="bytes", text=None, schema_id=number, problem=source)
                )
            return results
        async for each in translated(self._sandbox, "records:read", source, bodies):
            if isinstance(each, str):
                results.append(Decoded(format="bytes", text=None, schema_id=number, problem=each))
            else:
                results.append(Decoded(format=each[0], text=each[1], schema_id=number))
        return results

    async def _source(self, name: _Name, *, is_guess: bool) -> Source | str:
        now = self._now()
        if (known := self._known.get(name)) is not None and now < known[1]:
            return known[0]
        found: Source | str
        doubt = "These bytes may name no schema. " if is_guess else ""
        self._wrong_guesses = [each for each in self._wrong_guesses if now < each + RETRY_S]
        if is_guess and len(self._wrong_guesses) >= GUESSES_MAX:
            return f"{doubt}Schema {name[0]} was not looked up, because similar ids are unknown"
        if now < self._outage[1]:
            return f"{doubt}Schema {name[0]} is not available: {self._outage[0]}"
        try:
            found, lasts_s = await self._fetch(name), float("inf")
        except (RaftKafkaError, OSError) as error:
            reason = " ".join(str(error).split())[:300] or "the registry does not answer"
            found = f"{doubt}Schema {name[0]} is not available: {reason}"
            lasts_s = RETRY_INVALID_S if isinstance(error, InvalidSchemaError) else RETRY_S
            if not isinstance(error, RegistryError) or error.code is Code.FORWARDING_FAILED:
                self._outage = (reason, self._now() + RETRY_S)
            if is_guess:
                self._wrong_guesses.append(self._now())
        texts = [found] if isinstance(found, str) else [found.text, *(text for _, text in found.imports)]
        size = 512 + sum(each.__sizeof__() for each in texts)
        self._known_bytes += size - self._known.pop(name, ("", 0, 0))[2]
        self._known[name] = (found, self._now() + lasts_s, size)
        while self._known_bytes > CACHE_BYTES_MAX:
            self._known_bytes -= self._known.pop(next(iter(self._known)))[2]
        return found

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
            await asyncio.sleep(0)
            self._pause_at = time.monotonic() + SLICE_S


def _split(subject: str, content: bytes, header: bytes | None) -> tuple[_Name | None, bytes]:
    """The schema that a key or value names, and the bytes that follow the name. A header holds the whole prefix."""
    if header and header[0] == 1 and len(header) >= 17:
        return (str(UUID(bytes=header[1:17])), ""), header[17:] + content
    if header and header[0] == 0 and len(header) >= 5:
        content = header + content
    if len(content) >= 5 and content[0] == 0:
        return (int.from_bytes(content[1:5]), subject), content[5:]
    return None, content
