"""Reads the lists of a schema registry page by page.

Registries differ: one caps the size of a page, one ignores the paging, and one knows no contexts. Invariant: a list is
complete, or reading it raises an error.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable, Hashable, Sequence
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from raftkafka.client.http_request import TOO_LARGE
from raftkafka.schemas.errors import Code, RegistryError

SCHEMAS_PER_PAGE: Final = 500
SUBJECTS_PER_PAGE: Final = 5_000
ROWS_MAX: Final = 1_000_000
_SHRINK: Final = 4
_ALL_CONTEXTS: Final = {"subjectPrefix": ":*:"}

Call = Callable[[str, str], Awaitable[Any]]


class _Version(NamedTuple):
    subject: str
    version: int
    id: int | None
    type: str


async def rows_of[Row: Hashable](
    page: Callable[[dict[str, str]], Awaitable[Sequence[Row]]], limit: int
) -> AsyncGenerator[Row]:
    """Each row once. `page` gets `offset` and `limit`, which shrinks while pages are too large. Raises RegistryError."""
    seen: set[int] = set()
    offset = 0
    is_last = False
    while not is_last:
        try:
            rows = await page({"offset": str(offset), "limit": str(limit)})
        except RegistryError as error:
            if limit == 1 or not _is_too_large(error):
                raise
            limit = max(limit // _SHRINK, 1)
            continue
        # A short page need not be the last, because the registry may have a limit of its own.
        is_last = len(rows) > limit or all(hash(row) in seen for row in rows)
        if is_last and len(rows) == limit:  # the registry obeys the limit, and ignores the offset
            rows = await page({})
        offset += len(rows)
        if offset > ROWS_MAX:
            raise RegistryError(Code.FORWARDING_FAILED, f"The registry's list has more than {ROWS_MAX} rows")
        for row in rows:
            if hash(row) not in seen:
                seen.add(hash(row))
                yield row


async def latest_versions(call: Call) -> list[dict[str, Any]]:
    """The latest version of each subject in all contexts, without its schema, in the order of the subjects.

    `call` is `RegistryClient.call`. Raises like it.
    """
    try:
        versions = await _listed_versions(call)
    except LookupError, TypeError, AttributeError:
        raise RegistryError(Code.FAILED, "The list is not that of a schema registry") from None
    # Some registries ignore `latestOnly`.
    latest = {each.subject: each for each in sorted(versions, key=lambda each: each[:2])}
    return [dict(zip(("subject", "version", "id", "schemaType"), each, strict=True)) for each in latest.values()]


async def _listed_versions(call: Call) -> list[_Version]:
    try:
        return await _in_all_contexts(call, "/schemas", {"latestOnly": "true"}, _version_in, SCHEMAS_PER_PAGE)
    except RegistryError as error:
        if not _is_unsupported(error) and not _is_too_large(error):
            raise
    # The registry lacks that list, or cannot send it in pages.
    versions = []
    for subject in await _in_all_contexts(call, "/subjects", {}, str, SUBJECTS_PER_PAGE):
        try:
            versions.append(_version_in(await call("GET", f"/subjects/{quote(subject, safe='')}/versions/latest")))
        except RegistryError as error:
            # As in that list, a subject is left out if it was just deleted, or if the user may not read it.
            if error.code not in (Code.SUBJECT_NOT_FOUND, Code.VERSION_NOT_FOUND, Code.FORBIDDEN):
                raise
    return versions


async def _in_all_contexts[Row: Hashable](
    call: Call, path: str, query: dict[str, str], read: Callable[[Any], Row], limit: int
) -> list[Row]:
    """A registry without contexts ignores their wildcard, refuses it, or takes it for the start of a name."""

    async def listed(contexts: dict[str, str]) -> list[Row]:
        async def page(paging: dict[str, str]) -> list[Row]:
            rows = await call("GET", f"{path}?{urlencode(query | contexts | paging)}")
            if not isinstance(rows, list):
                raise TypeError
            return [read(each) for each in rows]

        return [row async for row in rows_of(page, limit)]

    try:
        if rows := await listed(_ALL_CONTEXTS):
            return rows
    except RegistryError as error:
        if not _is_unsupported(error):
            raise
    return await listed({})


def _version_in(row: Any) -> _Version:
    return _Version(row["subject"], row["version"], row.get("id"), row.get("schemaType", "AVRO"))


def _is_too_large(error: RegistryError) -> bool:
    """Only the text tells, because the nodes of every release pass this on with the code of an outage."""
    return error.code is Code.FORWARDING_FAILED and TOO_LARGE in str(error)


def _is_unsupported(error: RegistryError) -> bool:
    return error.code.status in (400, 404, 405, 422) or error.code is Code.FAILED
