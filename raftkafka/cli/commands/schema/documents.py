"""Turns the arguments of `rk schema` into requests."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import click

from raftkafka._input_files import SETTINGS

_TYPES: Final = {".avsc": "AVRO", ".proto": "PROTOBUF", ".json": "JSON"}


def split_version(name: str, *words: str) -> tuple[str, str | None]:
    """Split SUBJECT[/VERSION]. A subject may contain slashes, so only a number or one of `words` is a version."""
    subject, _, version = name.rpartition("/")
    return (subject, version) if subject and (version.isdecimal() or version in words) else (name, None)


def path_of(subject: str, version: object = None) -> str:
    if not subject:
        raise click.BadParameter("must not be empty", param_hint="SUBJECT")
    return f"/subjects/{quote(subject, safe='')}" + ("" if version is None else f"/versions/{version}")


def request_of(file: str, kind: str | None, references: Sequence[str]) -> dict[str, Any]:
    """The body that registers or checks the schema in `file`, or in stdin for `-`."""
    from raftkafka.operations.text_formats.json_file import read_text

    if (kind := kind or _TYPES.get(Path(file).suffix.lower())) is None:
        raise click.UsageError(f"--type is needed, unless the name of the file ends in {' or '.join(_TYPES)}")
    named = []
    for each in references:
        name, _, target = each.partition("=")
        subject, version = split_version(target)
        if not name or version is None:
            raise click.BadParameter(f"{each!r} is not NAME=SUBJECT/VERSION", param_hint="--reference")
        named.append({"name": name, "subject": subject, "version": int(version)})
    # Without a schema, a registry takes the request as a change to the latest version.
    if not (text := read_text(file, SETTINGS)).strip():
        raise click.BadParameter("the schema is empty", param_hint="FILE")
    return {"schemaType": kind.upper(), "schema": text, "references": named}
