"""Reads a bundle, and checks that it is complete."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

FORMAT: Final = 1
MANIFEST: Final = "bundle.json"
SECRET: Final = "cluster.secret"  # noqa: S105 - the name of a file
TRUSTED: Final = "ca.pem"
LOGINS: Final = "logins.json"
STORE_SECRET: Final = "store.secret"  # noqa: S105 - the name of a file


class BundleError(Exception):
    """A bundle is refused, or a step has failed. The message is one line, and `details` are the output behind it."""

    def __init__(self, message: str, *, details: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.details = details


class Bundle:
    """A complete bundle. `files` are in the order of their installation: an authority goes before its certificate."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        if not (directory / MANIFEST).is_file():
            raise BundleError(f"{directory} is no bundle: give the directory DIR/HOST that rk deploy has written")
        self.manifest = read_manifest(directory / MANIFEST)
        self.node_id: int = self.manifest["node_id"]
        self.host: str = self.manifest["host"]
        self.keystore, self.settings = f"node-{self.node_id}.pem", f"server-{self.node_id}.properties"
        self.files: dict[str, bytes] = {}
        for name in (TRUSTED, self.keystore, *self.manifest["secrets"], self.settings):
            if not (directory / name).is_file():
                raise BundleError(f"{directory} lacks {name}: copy the whole bundle again")
            self.files[name] = (directory / name).read_bytes()
        for name, digest in self.manifest["secrets"].items():
            if hashlib.sha256(self.files[name]).hexdigest() != digest:
                raise BundleError(f"{directory / name} is not the file that rk deploy wrote: copy the bundle again")
        found = properties_of(self.files[self.settings])
        if found.get("node.id", found.get("broker.id")) != str(self.node_id):
            raise BundleError(f"{directory / self.settings} does not have the bundle's node id, {self.node_id}")


def read_manifest(path: Path) -> dict[str, Any]:
    try:
        found: dict[str, Any] = json.loads(path.read_bytes())
        if found["format"] != FORMAT:
            raise BundleError(f"{path} is from a newer release: use its install.sh")
        kinds = {"deployment": str, "host": str, "node_id": int, "secrets": dict}
        if not all(isinstance(found[key], kind) for key, kind in kinds.items()) or SECRET not in found["secrets"]:
            raise ValueError
        if not all(re.fullmatch(r"\w+\.\w+", name) for name in found["secrets"]):
            raise ValueError
    except (ValueError, KeyError, TypeError) as error:
        raise BundleError(f"{path} is damaged") from error
    return found


def digest(content: bytes) -> str:
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()


def properties_of(content: bytes) -> dict[str, str]:
    text = re.sub(r"\\\r?\n\s*", "", content.decode("utf-8-sig", "replace"))
    return {key: value.strip() for key, value in re.findall(r"^[ \t]*([\w.-]+)[ \t]*[=: \t](.*)", text, re.MULTILINE)}
