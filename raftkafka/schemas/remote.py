"""Another schema registry, which the operator has named; implements `ports.registry.Registry`."""

from __future__ import annotations

import json
import re
from asyncio.tasks import sleep
from collections.abc import Callable, Iterator
from contextlib import aclosing
from functools import partial
from typing import Any, Final
from urllib.parse import parse_qsl, quote, unquote, urlencode

from raftkafka.client.http_request import TOO_LARGE
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.rights import AclOperation
from raftkafka.ports.registry import SubjectRights
from raftkafka.schemas.errors import Code, RegistryError, refusal
from raftkafka.schemas.lists import rows_of
from raftkafka.schemas.transport import ANSWER_BYTES_MAX, http_transport
from raftkafka.settings.values import Settings

_ROUTE: Final = re.compile(
    r"/(?P<list>subjects|schemas)|/subjects/(?P<subject>[^/]+)/versions(/(-?\d+|latest))?|/(config|mode)(/(?P<scope>[^/]+))?"
    r"|(?P<schema>/schemas/(ids/\d+|guids/[\w-]+))(?P<users>/versions|/subjects)?"
)
"""The paths that are passed on. The names of the groups tell which ACLs apply."""
_QUERY: Final = {"subject", "subjectPrefix", "deleted", "latestOnly", "defaultToGlobal", "referenceFormat"}
_GAP: Final = re.compile(r"[\s,]*")
_PAGE: Final = 200
_LIST_BYTES_MAX: Final = 4 * ANSWER_BYTES_MAX
_SKIPPED_BYTES_MAX: Final = 32 * ANSWER_BYTES_MAX
"""The rows before the caller's offset, and those that it may not see, take only time."""
_DELETED: Final = {"deleted": "true"}


class RemoteRegistry:
    """A read-only view of the registry at `schema.registry.url`.

    The node has one login there, so it applies its own ACLs to the answers.
    """

    def __init__(self, settings: Settings) -> None:
        self._http = http_transport(
            settings.schema_registry_url,
            user_info=settings.schema_registry_user_info,
            ca_file=settings.schema_registry_truststore,
        )
        self._has_acls = settings.authorizer.enabled

    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        try:
            if request.method != "GET":
                raise RegistryError(Code.NOT_PERMITTED, "schema.registry.url is read-only: change schemas there")
            return AskRegistryResponse(status=200, body=await self._read(request.target, rights))
        except RegistryError as error:
            return refusal(error)
        except ValueError, LookupError, TypeError, AttributeError, RecursionError:
            return refusal(RegistryError(Code.FORWARDING_FAILED, "schema.registry.url is not a schema registry"))

    async def _read(self, target: str, rights: SubjectRights) -> bytes:
        """Pass on a request, with only the known parameters, and return what the caller may see of the answer."""
        path, _, rest = target.partition("?")
        given = dict(parse_qsl(rest))
        query = {key: given[key] for key in sorted(given.keys() & _QUERY)}
        paging = {key: given[key] for key in given.keys() & {"offset", "limit"}}
        route = _ROUTE.fullmatch(path)
        if route is None:
            raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
        if not self._has_acls:
            return await self._get(path, query | paging)
        if route["list"] or route["users"]:
            return await self._read_list(path, query, paging, rights)
        if route["schema"]:
            return await self._read_schema(path, query, rights)

        # The versions of a subject, or a config or mode.
        subject = unquote(route["subject"] or route["scope"] or "")
        if route["subject"] or not rights.may(AclOperation.DESCRIBE_CONFIGS, subject):
            _require(rights, subject)
        content = await self._get(path, query)
        owner = _subject_in(json.loads(content))
        if owner:  # An alias leads to another subject.
            _require(rights, owner)
        return content

    async def _read_list(
        self, path: str, query: dict[str, str], paging: dict[str, str], rights: SubjectRights
    ) -> bytes:
        """The caller's offset and limit count only the rows that it may see, so they are applied here."""
        first = int(paging.get("offset", 0))
        count = int(paging.get("limit", -1))
        operation = AclOperation.READ if path == "/schemas" else AclOperation.DESCRIBE
        rows = await self._permitted(path, query, partial(rights.may, operation), first=first, count=count)
        return f"[{','.join(rows)}]".encode()

    async def _read_schema(self, path: str, query: dict[str, str], rights: SubjectRights) -> bytes:
        """A schema by its id or guid. The caller must be allowed to read one of the subjects that have it."""
        may_read = partial(rights.may, AclOperation.READ)
        content = await self._get(path, query)
        found = json.loads(content)
        owner = _subject_in(found)
        if owner and may_read(owner):
            _require(rights, owner)
            return content

        # The answer names one subject at most. Only an id leads to the others.
        if "guids" in path and owner:
            version = await self._get(f"/subjects/{quote(owner, '')}/versions/{found['version']}", _DELETED)
            path = f"/schemas/ids/{json.loads(version)['id']}"
            query = {"subject": owner}
        if "guids" in path or not await self._permitted(f"{path}/versions", query | _DELETED, may_read, count=1):
            _require(rights, owner or query.get("subject", ""), is_denied=True)
        return json.dumps({key: found[key] for key in found if key not in ("subject", "version")}).encode()

    async def _permitted(
        self, path: str, query: dict[str, str], may: Callable[[str], bool], *, first: int = 0, count: int
    ) -> list[str]:
        """Of the rows of a list that the caller may see, `count` from the `first`, as JSON. With -1, all that follow."""

        async def page(paging: dict[str, str]) -> list[tuple[str, str]]:
            found = []
            for text, row in _rows((await self._get(path, query | paging)).decode().strip()):
                await sleep(0)
                found.append((text, row if isinstance(row, str) else row["subject"]))
            return found

        kept: list[str] = []
        visible = kept_bytes = skipped_bytes = 0
        if count == 0:
            return kept
        async with aclosing(rows_of(page, _PAGE)) as rows:
            async for text, subject in rows:
                await sleep(0)
                is_visible = may(subject)
                visible += is_visible
                if is_visible and visible > first:
                    kept.append(text)
                    kept_bytes += len(text)
                else:
                    skipped_bytes += len(text)
                if kept_bytes > _LIST_BYTES_MAX:
                    raise RegistryError(
                        Code.FORWARDING_FAILED, f"The list is too long: {TOO_LARGE} {_LIST_BYTES_MAX} bytes"
                    )
                if skipped_bytes > _SKIPPED_BYTES_MAX:
                    raise RegistryError(Code.FORWARDING_FAILED, "The list of the other registry is too long")
                if len(kept) == count:
                    break
        return kept

    async def _get(self, path: str, query: dict[str, str]) -> bytes:
        _, content = await self._http("GET", f"{path}?{urlencode(query)}".rstrip("?"), b"")
        return content


def _subject_in(answer: Any) -> Any:
    if isinstance(answer, dict):
        return answer.get("subject")
    return None


def _require(rights: SubjectRights, subject: str, *, is_denied: bool = False) -> None:
    """Raise unless the caller may read the subject. With `is_denied`, always raise, and do not name the subject."""
    is_admitted = rights.admits(AclOperation.READ, subject.removeprefix(":.:"))  # This audits a denial.
    if is_admitted and not is_denied:
        return
    if is_denied:
        what = "every subject of this schema"
    elif subject:
        what = f"subject '{subject}'"
    else:
        what = "the registry"
    raise RegistryError(Code.FORBIDDEN, f"User '{rights.user}' is denied operation READ on {what}")


def _rows(text: str) -> Iterator[tuple[str, Any]]:
    """The text and the value of each item of a JSON array. Parsing all at once would hold the event loop."""
    end = 1
    while True:
        start = _GAP.match(text, end).end()  # type: ignore[union-attr]
        if text[start] == "]":
            return
        value, end = json.JSONDecoder().raw_decode(text, start)
        yield text[start:end], value
