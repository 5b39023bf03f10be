"""Reads settings files with what layer 0 lacks: this process's variables and files, and the mapping rules."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Final

from raftkafka.adapters.system.surroundings import OsSurroundings
from raftkafka.security.principals import notes_on, parse_rules
from raftkafka.settings.files.findings import Finding
from raftkafka.settings.files.lint import lint
from raftkafka.settings.files.reading import Reading
from raftkafka.settings.load import Loaded, load
from raftkafka.settings.values import Settings


def _check_rules(text: str) -> list[str]:
    parse_rules(text)
    return notes_on(text)


_CHECKS: Final = {"ssl.principal.mapping.rules": _check_rules}


def load_file(
    content: bytes,
    *,
    source: str,
    overrides: Mapping[str, str] = MappingProxyType({}),
    surroundings: OsSurroundings | None = None,
) -> Loaded:
    """The settings of a node on this machine. Raises UnusableSettingsError."""
    surroundings = surroundings or OsSurroundings()
    return load(content, source=source, overrides=overrides, surroundings=surroundings, checks=_CHECKS)


def read_pairs(
    pairs: Mapping[str, str], *, origins: Mapping[str, str], defaults: Settings, surroundings: OsSurroundings
) -> Reading:
    """Settings that come from no single file. `origins` name the source of each key in messages."""
    return Reading(
        "",
        source="settings",
        overrides=pairs,
        origins=origins,
        defaults=defaults,
        surroundings=surroundings,
        checks=_CHECKS,
    )


def lint_files(files: Sequence[tuple[str, bytes]]) -> list[Finding]:
    """The findings for these (name, content) pairs, which may belong to other machines."""
    return lint(files, OsSurroundings(), _CHECKS)
