"""Another schema registry, over HTTP. Only the given URLs are contacted: no redirect or proxy applies. Layer 4."""

from __future__ import annotations

import asyncio
import json
import re
import ssl
from base64 import b64encode
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPException, HTTPResponse
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final
from urllib.parse import SplitResult, parse_qsl, quote, unquote, urlencode, urlsplit

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.rights import AclOperation
from raftkafka.model.settings.keys.node import registry_urls
from raftkafka.model.settings.values import Settings
from raftkafka.ports.registry import SubjectRights
from raftkafka.schemas.client import Transport, error_in
from raftkafka.schemas.errors import Code, RegistryError, refusal

REQUESTS_MAX: Final = 8
ANSWER_BYTES_MAX: Final = 8 << 20
_ROUTE: Final = re.compile(
    r"/(?P<list>subjects|schemas)|/subjects/(?P<subject>[^/]+)/versions(/(-?\d+|latest))?|/(config|mode)(/(?P<scope>[^/]+))?"
    r"|(?P<schema>/schemas/(ids/\d+|guids/[\w-]+))(?P<users>/versions|/subjects)?"
)
_QUERY: Final = {"subject", "subjectPrefix", "deleted", "latestOnly", "defaultToGlobal", "referenceFormat"}
_GAP: Final = re.compile(r"[\s,]*")
_PAGE: Final = 200
_DELETED: Final = {"deleted": "true"}
_READ: Final = AclOperation.READ


class RemoteRegistry:
    """Implements `ports.registry.Registry`. The node has one login there, so it applies its own ACLs to the answers."""

    def __init__(self, settings: Settings) -> None:
        login, authority = settings.schema_registry_user_info, settings.schema_registry_truststore
        self._http = http_transport(settings.schema_registry_url, user_info=login, ca_file=authority)
        self._has_acls = settings.authorizer.enabled

    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        try:
            if request.method != "GET":
                raise RegistryError(
                    Code.NOT_PERMITTED, "The registry of schema.registry.url is read-only through this cluster"
                )
            return AskRegistryResponse(status=200, body=await self._read(request.target, rights))
        except RegistryError as error:
            return refusal(error)
        except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
            return refusal(
                RegistryError(Code.FORWARDING_FAILED, "schema.registry.url does not answer like a schema registry")
            )

    async def _read(self, target: str, rights: SubjectRights) -> bytes:
        path, _, rest = target.partition("?")
        given = dict(parse_qsl(rest))
        query = {key: given[key] for key in sorted(given.keys() & _QUERY)}
        if (route := _ROUTE.fullmatch(path)) is None:
            raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
        if not self._has_acls:
            return await self._get(path, query | {key: given[key] for key in given.keys() & {"offset", "limit"}})
        if route["list"] or route["users"]:
            first, count = int(given.get("offset", 0)), int(given.get("limit", -1))
            operation = _READ if path == "/schemas" else AclOperation.DESCRIBE
            rows = await self._permitted(path, query, rights, operation, first + count if count >= 0 else -1)
            return f"[{','.join(rows[first:])}]".encode()
        if not route["schema"]:
            subject = unquote(route["subject"] or route["scope"] or "")
            if route["subject"] or not rights.may(AclOperation.DESCRIBE_CONFIGS, subject):
                _require(rights, subject)
        content = await self._get(path, query)
        found = json.loads(content)
        owner = found.get("subject") if isinstance(found, dict) else None
        if route["schema"] and not (owner and rights.may(_READ, owner)):
            # The answer names one subject at most, and any subject that has the schema will do.
            if "guids" in path and owner:
                version = await self._get(f"/subjects/{quote(owner, '')}/versions/{found['version']}", _DELETED)
                path, query = f"/schemas/ids/{json.loads(version)['id']}", {"subject": owner}
            if "guids" in path or not await self._permitted(f"{path}/versions", query | _DELETED, rights, _READ, 1):
                _require(rights, owner or query.get("subject", ""), is_denied=True)
            return json.dumps({key: found[key] for key in found if key not in ("subject", "version")}).encode()
        if owner:  # an alias leads to another subject
            _require(rights, owner)
        return content

    async def _permitted(
        self, path: str, query: dict[str, str], rights: SubjectRights, operation: AclOperation, most: int
    ) -> list[str]:
        """The first rows of a list that the caller may see, as JSON."""
        rows: list[str] = []
        seen: set[str] = set()
        size = 0
        while size <= 4 * ANSWER_BYTES_MAX:
            page = await self._get(path, query | {"offset": str(before := len(seen)), "limit": str(_PAGE)})
            size += len(page)
            for text, row in _rows(page.decode().strip()):
                await asyncio.sleep(0)
                if (
                    len(rows) != most
                    and text not in seen
                    and rights.may(operation, row if isinstance(row, str) else row["subject"])
                ):
                    rows.append(text)
                seen.add(text)
            if len(rows) == most or len(seen) != before + _PAGE:  # some registries ignore the paging
                return rows
        raise RegistryError(Code.FORWARDING_FAILED, "The list of the other registry is too long")

    async def _get(self, path: str, query: dict[str, str]) -> bytes:
        status, content = await self._http("GET", f"{path}?{urlencode(query)}".rstrip("?"), b"")
        if status in (401, 403):
            raise RegistryError(
                Code.FORWARDING_FAILED,
                f"The other registry refuses the node (HTTP {status}): check schema.registry.basic.auth.user.info",
            )
        if status >= 300:
            raise error_in(f"GET {path}", status, content)
        return content


def _require(rights: SubjectRights, subject: str, *, is_denied: bool = False) -> None:
    if not rights.admits(_READ, subject.removeprefix(":.:")) or is_denied:
        what = "every subject of this schema" if is_denied else f"subject '{subject}'" if subject else "the registry"
        raise RegistryError(Code.FORBIDDEN, f"User '{rights.user}' is denied operation READ on {what}")


def _rows(text: str) -> Iterator[tuple[str, Any]]:
    """The text and the value of each item of a JSON array. Parsing all at once would hold the event loop."""
    end = 1
    while text[start := _GAP.match(text, end).end()] != "]":  # type: ignore[union-attr]
        value, end = json.JSONDecoder().raw_decode(text, start)
        yield text[start:end], value


def http_transport(url: str, *, user_info: str = "", ca_file: Path | None = None, timeout_s: float = 10) -> Transport:
    """`url` is one URL or several with commas. `user_info` is `USER:PASSWORD`, for URLs that have none.

    Raises ConfigurationError. The transport raises RegistryError if no URL answers within `timeout_s` in all.
    """
    try:
        bases = [urlsplit(each) for each in registry_urls(url, may_log_in=True).split(",")]
        tls = ssl.create_default_context(cafile=ca_file) if any(each.scheme == "https" for each in bases) else None
    except OSError as error:
        raise ConfigurationError(f"cannot load the schema registry's CA file {ca_file}: {error.strerror}") from None
    except ValueError as error:
        raise ConfigurationError(f"the schema registry's URL {error}") from None
    slots = asyncio.Semaphore(REQUESTS_MAX)

    async def transport(method: str, target: str, body: bytes) -> tuple[int, bytes]:
        if not target.startswith("/") or ".." in re.split(r"[/;\\]", unquote(target.partition("?")[0])):
            raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
        for base in list(bases):
            login, _, address = base.netloc.rpartition("@")
            lines = [
                f"{method} {quote(base.path.rstrip('/') + target, '/%?&=:*+,@')} HTTP/1.1",
                f"Host: {address}\r\nConnection: close\r\nContent-Length: {len(body)}",
                "Accept: application/vnd.schemaregistry.v1+json, application/json",
                "Content-Type: application/vnd.schemaregistry.v1+json",
            ]
            if secret := unquote(login) or user_info:
                lines.append(f"Authorization: Basic {b64encode(secret.encode()).decode()}")
            try:
                async with asyncio.timeout(timeout_s / len(bases)), slots:
                    status, content = await _exchange(base, tls, "\r\n".join([*lines, "", ""]).encode() + body)
                if status // 100 != 3 and status not in (502, 503, 504):
                    return status, content
                reason = f"it answers with HTTP {status}"
            except OSError as error:
                reason = str(error) or "no answer in time"
            except (HTTPException, ValueError):
                reason = f"its answer is not HTTP, is incomplete or exceeds {ANSWER_BYTES_MAX >> 20} MiB"
            bases.sort(key=base.__eq__)  # the next request tries this URL last
        raise RegistryError(Code.FORWARDING_FAILED, f"The registry at {address} cannot be reached: {reason}")

    return transport


async def _exchange(base: SplitResult, tls: ssl.SSLContext | None, request: bytes) -> tuple[int, bytes]:
    tls = tls if base.scheme == "https" else None
    reader, writer = await asyncio.open_connection(base.hostname, base.port or (443 if tls else 80), ssl=tls)
    received = BytesIO()
    try:
        writer.write(request)
        while chunk := await reader.read(1 << 16):
            if received.write(chunk) and received.tell() > ANSWER_BYTES_MAX:
                raise HTTPException
    finally:
        writer.transport.abort()
    received.seek(0)
    with closing(HTTPResponse(SimpleNamespace(makefile=lambda _mode: received))) as response:  # type: ignore[arg-type]
        response.begin()
        return response.status, await asyncio.to_thread(response.read)
