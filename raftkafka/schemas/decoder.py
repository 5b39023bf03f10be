"""The one decoder of keys, values and headers, for display, search, filters and export.

JSON after a schema id is readable without any registry.
"""

from __future__ import annotations

import sys
import time
from asyncio.tasks import sleep
from bisect import bisect, insort
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final, Literal, NamedTuple
from urllib.parse import quote
from uuid import UUID

from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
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

SLICE_S: Final = 0.005
INLINE_BYTES_MAX: Final = 16 << 10
"""Larger values without a schema are decoded in the sandbox, so that they do not hold the event loop."""
CACHE_BYTES_MAX: Final = 8 << 20
RETRY_S: Final = 5
REASON_CHARS_MAX: Final = 500
_ID_MAX: Final = (1 << 24) - 1
"""Registries do not count so far, and a higher id is rather the start of a number."""
MISSES_MAX: Final = {True: 8, False: 200}
"""Unknown ids that suspend the lookup of higher ones for `RETRY_S`; True: for bytes that may begin with zero by chance."""


class _Name(NamedTuple):
    """How a key or value names its schema: by an id and the subject that selects its context, or by a guid alone."""

    id: int | None = None
    subject: str = ""
    guid: str = ""


class _Failure(str):
    """The reason for a schema's absence, if the registry has failed or refused to tell whether it has the schema."""

    __slots__ = ()


@frozen
class Decoded:
    """One key, value or header, as it is shown."""

    format: Format
    text: str | None
    """What a person reads: JSON without needless escapes, unless the format is `text`. None for `bytes`."""
    schema_id: int | None = None
    problem: str | None = None
    """Why the schema could not be applied, or why `text` may not be what was sent. Bytes that name no schema have none."""
    message: str | None = None
    """The full name of a Protobuf record's message, if its schema has several."""
    needs_message: bool = False
    """Whether an encoder would take `text` alone for another message."""
    registry_failed: bool = False
    """Whether the bytes are not decoded only because the registry has failed, or has refused the request."""


@frozen
class DecodedRecord:
    """The decoded parts of one record. None stands for null."""

    key: Decoded | None
    value: Decoded | None
    headers: tuple[tuple[str, Decoded | None], ...]


class Decoder:
    """Decodes records with the schemas of a registry. It remembers them, so callers with different ACLs must not share it."""

    def __init__(self, registry: RegistryClient, sandbox: Sandbox, now: Callable[[], float] = time.monotonic) -> None:
        self._registry = registry
        self._sandbox = sandbox
        self._now = now
        self._known: Cache[Source | str] = Cache(CACHE_BYTES_MAX)
        """A schema or the reason for its absence, by its name; a reason that may pass, by the period too."""
        self._misses: dict[tuple[str, bool], list[int]] = {}
        """The sorted ids whose lookups have failed, by subject and by whether they were guesses."""
        self._outage = ""
        """Why the registry is not asked until `_retry_at`; empty if it is."""
        self._failed: set[_Name] = set()
        """The lookups that the registry has failed since `_retry_at` last passed."""
        self._retry_at = 0.0
        self._pause_at = 0.0

    async def decode(self, topic: str, records: Sequence[Record]) -> list[DecodedRecord]:
        """One result for each record. A record that cannot be decoded raises nothing and harms no other."""
        # The key, the value and the headers of each record, in one list.
        parts: list[Decoded | None] = []
        # The bodies that need the sandbox, by their schema and by their index in `parts`.
        waiting: dict[_Name | None, dict[int, bytes]] = {}
        for record in records:
            for name, body in _parts_of(topic, record):
                await self._pause()
                if body is None:
                    parts.append(None)
                elif name is None and len(body) <= INLINE_BYTES_MAX:
                    parts.append(_plain(body))
                else:
                    waiting.setdefault(name, {})[len(parts)] = body
                    parts.append(None)

        # Registries count their ids from 1, so the lowest ones get the lookups if there are too many.
        for name in sorted(waiting, key=_rank):
            bodies = waiting[name]
            results = await self._read(name, list(bodies.values()))
            for index, result in zip(bodies, results, strict=True):
                parts[index] = result
        return await self._assembled(records, iter(parts))

    async def _assembled(self, records: Sequence[Record], parts: Iterator[Decoded | None]) -> list[DecodedRecord]:
        results = []
        for record in records:
            await self._pause()
            key = next(parts)
            value = next(parts)
            headers = []
            for header, _ in record.headers:
                await self._pause()
                headers.append((header, next(parts)))
            results.append(DecodedRecord(key=key, value=value, headers=tuple(headers)))
        return results

    async def _read(self, name: _Name | None, bodies: Sequence[bytes]) -> list[Decoded]:
        """Decode bodies that name the same schema, or none."""
        schema_id = None if name is None else name.id
        # A 64-bit number also begins with a zero byte.
        is_guess = schema_id is not None and (schema_id > _ID_MAX or all(len(each) == 3 for each in bodies))
        source = None if name is None else await self._source(name, is_guess=is_guess)

        results = []
        if isinstance(source, str):
            for body in bodies:
                await self._pause()
                results.append(await self._without_schema(body, source, schema_id, is_guess=is_guess))
            return results
        async for outcome in translated(self._sandbox, "records:read", source, bodies):
            if isinstance(outcome, str):
                results.append(_failed(outcome, schema_id, is_guess=is_guess))
            else:
                results.append(_decoded(outcome, schema_id))
        return results

    async def _without_schema(self, body: bytes, reason: str, schema_id: int | None, *, is_guess: bool) -> Decoded:
        """The schema is absent for `reason`. JSON is readable without it."""
        if len(body) <= INLINE_BYTES_MAX:
            found = _plain(body)
        else:
            [found] = await self._read(None, [body])
        is_json = found.format == "json" and not body[:1].isspace()
        may_be_number = is_guess and schema_id == 0
        if is_json and not may_be_number:
            return replace(found, format="json-schema", schema_id=schema_id)
        return _failed(reason, schema_id, is_guess=is_guess)

    async def _source(self, name: _Name, *, is_guess: bool) -> Source | str:
        """The schema, or the reason for its absence."""
        now = self._now()
        if now >= self._retry_at:
            self._outage = ""
            self._misses = {}
            self._failed = set()
        known = self._known.get(name) or self._known.get((name, now // RETRY_S))
        if known:
            return known

        lead = f"Schema {name.guid or name.id} is not available: "
        if self._outage:
            return type(self._outage)(lead + self._outage)
        misses = self._misses.setdefault((name.subject, is_guess), [])
        if bisect(misses, _rank(name)) >= MISSES_MAX[is_guess]:
            skipped = lead + "it was not looked up, because many lower ids in this topic are unknown"
            return _Failure(skipped) if self._failed else skipped

        try:
            source = await self._fetch(name)
        except (RaftKafkaError, OSError) as error:
            reason = " ".join(str(error).split())[:REASON_CHARS_MAX] or "the registry does not answer"
            absence = self._absence(name, lead, reason, error)
            insort(misses, _rank(name))
            self._retry_at = self._now() + RETRY_S
            # An id never names another schema, so an invalid one stays invalid.
            is_final = isinstance(error, InvalidSchemaError)
            key = name if is_final else (name, self._now() // RETRY_S)
            self._known.put(key, absence, 1_000)
            return absence
        texts = [source.text, *(text for _, text in source.imports)]
        self._known.put(name, source, sum(map(sys.getsizeof, texts)))
        return source

    def _absence(self, name: _Name, lead: str, reason: str, error: Exception) -> str:
        """Why a lookup has brought no schema. Begins an outage if the next lookup would fail too."""
        kind = _Failure if _is_failure(error) else str
        if kind is _Failure:
            self._failed.add(name)
        if (
            not isinstance(error, RegistryError)
            or error.code in (Code.FORWARDING_FAILED, Code.STORE_TIMED_OUT)
            or (error.code is Code.STORE_FAILED and len(self._failed) > 1)
        ):
            self._outage = kind(reason)
        return kind(lead + reason)

    async def _fetch(self, name: _Name) -> Source:
        """Ask the registry for a schema, and make sure that it can be used."""
        if name.id is None:
            _, source = await self._registry.source(f"/schemas/guids/{name.guid}?")
        else:
            path = f"/schemas/ids/{name.id}?"
            try:
                _, source = await self._registry.source(f"{path}subject={quote(name.subject)}&")
            except RegistryError as error:
                if error.code.status != 404:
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


def _decoded(outcome: Sequence[Any], schema_id: int | None) -> Decoded:
    """`outcome` has the first two fields of a `records.Reading`, or all of them."""
    form, text, *more = outcome
    if not more:
        return Decoded(format=form, text=text, schema_id=schema_id)
    message, needs_message, doubt = more
    return Decoded(
        format=form, text=text, schema_id=schema_id, problem=doubt, message=message, needs_message=needs_message
    )


def _failed(reason: str, schema_id: int | None, *, is_guess: bool) -> Decoded:
    registry_failed = isinstance(reason, _Failure) and (schema_id is None or 0 < schema_id <= _ID_MAX)
    if is_guess:
        problem = f"Perhaps a number or other bytes without a schema. {reason}"
        return Decoded(format="bytes", text=None, problem=problem, registry_failed=registry_failed)
    return Decoded(format="bytes", text=None, schema_id=schema_id, problem=str(reason), registry_failed=registry_failed)


def _is_failure(error: Exception) -> bool:
    """False if the lookup has an answer: the schema is unknown or invalid, or the cluster has no registry."""
    if isinstance(error, RegistryError):
        return error.code.status not in (404, 422) and error.code is not Code.MISSING_LIBRARY
    return not (isinstance(error, ApiError) and error.code is ErrorCode.UNSUPPORTED_VERSION)


def _rank(name: _Name | None) -> int:
    """The order of lookups: guids come first, and then ids from the lowest."""
    if name is None or name.id is None:
        return 0
    return name.id


def _parts_of(topic: str, record: Record) -> Iterator[tuple[_Name | None, bytes | None]]:
    """The key, the value and the headers, each with the schema that it names. A header names none."""
    headers = dict(record.headers)
    for role, content in (("key", record.key), ("value", record.value)):
        if content is None:
            yield None, None
        else:
            yield _split(f"{topic}-{role}", content, headers.get(f"__{role}_schema_id"))
    for _, content in record.headers:
        yield None, content


def _split(subject: str, content: bytes, header: bytes | None) -> tuple[_Name | None, bytes]:
    """The schema that a key or value names, and the bytes that follow the name.

    The prefix is a zero byte and an id of four bytes. A header may hold it instead, or a byte 1 and a guid.
    """
    if header and header[0] == 1 and len(header) >= 17:
        return _Name(guid=str(UUID(bytes=header[1:17]))), header[17:] + content
    if header and header[0] == 0 and len(header) >= 5:
        content = header + content
    if len(content) >= 5 and content[0] == 0:
        return _Name(id=int.from_bytes(content[1:5]), subject=subject), content[5:]
    return None, content
