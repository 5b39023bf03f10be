"""Reaches a schema registry over HTTP. Only the given URLs are contacted: no redirect or proxy applies. Layer 4."""

from __future__ import annotations

import asyncio
import re
import ssl
from base64 import b64encode
from contextlib import closing
from http.client import HTTPException, HTTPResponse
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace
from typing import Final
from urllib.parse import SplitResult, quote, unquote, urlsplit

from raftkafka.model.errors import ConfigurationError
from raftkafka.schemas.client import Transport
from raftkafka.schemas.errors import Code, RegistryError

REQUESTS_MAX: Final = 8
ANSWER_BYTES_MAX: Final = 8 << 20


def http_transport(url: str, *, user_info: str = "", ca_file: Path | None = None, timeout_s: float = 10) -> Transport:
    """`url` is one URL or several with commas. `user_info` is `USER:PASSWORD`.

    Raises ConfigurationError. The transport raises RegistryError if no URL answers within `timeout_s` in all.
    """
    try:
        bases = [urlsplit(each) for each in url.split(",")]
        tls = ssl.create_default_context(cafile=ca_file) if any(each.scheme == "https" for each in bases) else None
    except OSError as error:
        raise ConfigurationError(f"cannot load the schema registry's CA file {ca_file}: {error.strerror}") from None
    slots = asyncio.Semaphore(REQUESTS_MAX)

    async def transport(method: str, target: str, body: bytes) -> tuple[int, bytes]:
        if not target.startswith("/") or ".." in re.split(r"[/;\\]", unquote(target.partition("?")[0])):
            raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
        for base in list(bases):
            lines = [
                f"{method} {quote(base.path.rstrip('/') + target, '/%?&=:*+,@')} HTTP/1.1",
                f"Host: {base.netloc}\r\nConnection: close\r\nContent-Length: {len(body)}",
                "Accept: application/vnd.schemaregistry.v1+json, application/json",
                "Content-Type: application/vnd.schemaregistry.v1+json",
            ]
            if user_info:
                lines.append(f"Authorization: Basic {b64encode(user_info.encode()).decode()}")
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
        raise RegistryError(Code.FORWARDING_FAILED, f"The registry at {base.netloc} cannot be reached: {reason}")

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
