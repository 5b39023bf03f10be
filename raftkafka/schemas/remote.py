"""Another schema registry, which the operator has named; implements `ports.registry.Registry`. Layer 4."""

from __future__ import annotations

import json
import re
from asyncio.tasks import sleep
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final
from urllib.parse import parse_qsl, quote, unquote, urlencode

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.rights import AclOperation
from raftkafka.model.settings.values import Settings
from raftkafka.ports.registry import SubjectRights
from raftkafka.schemas.client import error_in
from raftkafka.schemas.errors import Code, RegistryError, refusal
from raftkafka.schemas.transport import ANSWER_BYTES_MAX, http_transport

_ROUTE: Final = re.compile(
    r"/(?P<list>subjects|schemas)|/subjects/(?P<subject>[^/]+)/versions(/(-?\d+|latest))?|/(config|mode)(/(?P<scope>[^/]+))?"
    r"|(?P<schema>/schemas/(ids/\d+|guids/[\w-]+))(?P<users>/versions|/subjects)?"
)
_QUERY: Final = {"subject", "subjectPrefix", "deleted", "latestOnly", "defaultToGlobal", "referenceFormat"}
_GAP: Final = re.compile(r"[\s,]*")
_PAGE: Final = 200
_DELETED: Final = {"deleted": "true"}


class RemoteRegistry:
    """The node has one login there, so it applies its own ACLs to the answers."""

    def __init__(self, settings: Settings) -> None:
        login, authority = settings.schema_registry_user_info, settings.schema_registry_truststore
        self._http = http_transport(settings.schema_registry_url, user_info=login, ca_file=authority)
        self._has_acls = settings.authorizer.enabled

    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        try:
            if request.method != "GET":
                raise RegistryError(Code.NOT_PERMITTED, "schema.registry.url is read-only: change schemas there")
            return AskRegistryResponse(status=200, body=await self._read(request.target, rights))
        except RegistryError as error:
            return refusal(error)
        except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
            return refusal(RegistryError(Code.FORWARDING_FAILED, "schema.registry.url is not a schema registry"))

    async def _read(self, target: str, rights: SubjectRights) -> bytes:
        path, _, rest = target.partition("?")
        given = dict(parse_qsl(rest))
        query = {key: given[key] for key in sorted(given.keys() & _QUERY)}
        if (route := _ROUTE.fullmatch(path)) is None:
            raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
        if not self._has_acls:
            return await self._get(path, query | {key: given[key] for key in given.keys() & {"offset", "limit"}})
        may_read = partial(rights.may, AclOperation.READ)
        if route["list"] or route["users"]:
            first, count = int(given.get("offset", 0)), int(given.get("limit", -1))
            may = may_read if path == "/schemas" else partial(rights.may, AclOperation.DESCRIBE)
            rows = await self._permitted(path, query, may, first + count if count >= 0 else -1)
            return f"[{','.join(rows[first:])}]".encode()
        if not route["schema"]:
            subject = unquote(route["subject"] or route["scope"] or "")
            if route["subject"] or not rights.may(AclOperation.DESCRIBE_CONFIGS, subject):
                _require(rights, subject)
        content = await self._get(path, query)
        found = json.loads(content)
        owner = found.get("subject") if isinstance(found, dict) else None
        if route["schema"] and not (owner and may_read(owner)):
            # The answer names one subject at most, and any subject that has the schema will do.
            if "guids" in path and owner:
                version = await self._get(f"/subjects/{quote(owner, '')}/versions/{found['version']}", _DELETED)
                path, query = f"/schemas/ids/{json.loads(version)['id']}", {"subject": owner}
            if "guids" in path or not await self._permitted(f"{path}/versions", query | _DELETED, may_read, 1):
                _require(rights, owner or query.get("subject", ""), is_denied=True)
            return json.dumps({key: found[key] for key in found if key not in ("subject", "version")}).encode()
        if owner:  # an alias leads to another subject
            _require(rights, owner)
        return content

    async def _permitted(self, path: str, query: dict[str, str], may: Callable[[str], bool], most: int) -> list[str]:
        """The first rows of a list that the caller may see, as JSON."""
        rows: list[str] = []
        seen: set[str] = set()
        size = 0
        while size <= 4 * ANSWER_BYTES_MAX:
            page = await self._get(path, query | {"offset": str(before := len(seen)), "limit": str(_PAGE)})
            size += len(page)
            for text, row in _rows(page.decode().strip()):
                await sleep(0)
                subject = row if isinstance(row, str) else row["subject"]
                if len(rows) != most and text not in seen and may(subject):
                    rows.append(text)
                seen.add(text)
            if len(rows) == most or len(seen) != before + _PAGE:  # some registries ignore the paging
                return rows
        raise RegistryError(Code.FORWARDING_FAILED, "The list of the other registry is too long")

    async def _get(self, path: str, query: dict[str, str]) -> bytes:
        status, content = await self._http("GET", f"{path}?{urlencode(query)}".rstrip("?"), b"")
        if status in (401, 403):
            advice = f"HTTP {status}; check schema.registry.basic.auth.user.info"
            raise RegistryError(Code.FORWARDING_FAILED, f"The other registry refuses the node ({advice})")
        if status >= 300:
            raise error_in(f"GET {path}", status, content)
        return content


def _require(rights: SubjectRights, subject: str, *, is_denied: bool = False) -> None:
    if not rights.admits(AclOperation.READ, subject.removeprefix(":.:")) or is_denied:
        what = "every subject of this schema" if is_denied else f"subject '{subject}'" if subject else "the registry"
        raise RegistryError(Code.FORBIDDEN, f"User '{rights.user}' is denied operation READ on {what}")


def _rows(text: str) -> Iterator[tuple[str, Any]]:
    """The text and the value of each item of a JSON array. Parsing all at once would hold the event loop."""
    end = 1
    while text[start := _GAP.match(text, end).end()] != "]":  # type: ignore[union-attr]
        value, end = json.JSONDecoder().raw_decode(text, start)
        yield text[start:end], value
