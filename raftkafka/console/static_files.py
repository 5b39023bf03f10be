"""Serves the package's static files and the runbooks, which are read once and cached.

Request paths are looked up in a table and never reach the file system. The page names its scripts and styles
below a digest of all files, so a browser keeps them without asking again, and a new version has other addresses.
"""

from __future__ import annotations

import hashlib
import re
from importlib.resources import files
from importlib.resources.abc import Traversable
from typing import Final

from starlette.requests import Request
from starlette.responses import Response

from raftkafka.console.runbooks import IN_CHECKOUT, runbooks
from raftkafka.model.frozen import frozen

TYPES: Final = {
    ".html": "text/html; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".mjs": "text/javascript; charset=utf-8",
    ".json": "application/json",
    ".svg": "image/svg+xml",
    ".png": "image/png",
    ".ico": "image/x-icon",
    ".woff2": "font/woff2",
    ".txt": "text/plain; charset=utf-8",
}
"""Content types by file extension. Other extensions are not served."""
_VERSIONED: Final = re.compile(r"^/v/[0-9a-f]+(?=/)")
_OWN_FILE: Final = re.compile(rb'(?<=")(?=[\w/]+\.(?:js|css)")')


@frozen
class StaticFile:
    content: bytes
    content_type: str
    etag: str


class StaticFiles:
    """By path: `/` is index.html."""

    def __init__(self, root: Traversable | None = None) -> None:
        self._files: dict[str, StaticFile] = {}
        self._add(root if root is not None else files("raftkafka.console") / "static", "/")
        if root is None:
            for name, content in runbooks().items():
                self._put(f"/{IN_CHECKOUT}/{name}", content, TYPES[".txt"])
        etags = "".join([path + each.etag for path, each in self._files.items()])
        self._version = f"/v/{hashlib.sha256(etags.encode()).hexdigest()[:16]}"
        if (page := self._files.get("/index.html")) is not None:
            self._put("/index.html", _OWN_FILE.sub(f"{self._version[1:]}/".encode(), page.content), page.content_type)
            self._files["/"] = self._files["/index.html"]

    @property
    def paths(self) -> list[str]:
        return sorted(self._files)

    def answer(self, request: Request) -> Response | None:
        """Return None for an unknown path."""
        path = request.scope["path"]
        file = self._files.get(_VERSIONED.sub("", path))
        if file is None:
            return None
        # A page of another version still gets its files, for example from a node that has been upgraded since.
        is_final = path.startswith(f"{self._version}/")
        headers = {"etag": file.etag, "cache-control": "max-age=31536000, immutable" if is_final else "no-cache"}
        wanted = {each.strip().removeprefix("W/") for each in request.headers.get("if-none-match", "").split(",")}
        if file.etag in wanted or "*" in wanted:
            return Response(status_code=304, headers=headers)
        return Response(file.content, headers={**headers, "content-type": file.content_type})

    def _add(self, directory: Traversable, path: str) -> None:
        for each in sorted(directory.iterdir(), key=lambda entry: entry.name):
            if each.is_dir():
                self._add(each, f"{path}{each.name}/")
                continue
            content_type = TYPES.get(each.name[each.name.rfind(".") :])
            if content_type is None or each.name.startswith("."):
                continue
            self._put(path + each.name, each.read_bytes(), content_type)

    def _put(self, path: str, content: bytes, content_type: str) -> None:
        etag = f'"{hashlib.sha256(content).hexdigest()[:32]}"'
        self._files[path] = StaticFile(content=content, content_type=content_type, etag=etag)
