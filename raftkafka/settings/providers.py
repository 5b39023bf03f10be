"""Replaces `${provider:path:key}` in values, as Kafka's file, directory and environment providers do (KIP-421, KIP-993).

Invariant: a placeholder never becomes a value. Kafka keeps the text of one that it cannot resolve, which
makes that text a valid password. Messages name the placeholder, never what it stands for.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath
from typing import Final

from raftkafka.model.text_files import text_of
from raftkafka.settings.files.properties import COMMENTS, scan
from raftkafka.settings.files.surroundings import Surroundings, UnavailableError
from raftkafka.settings.parsers import split_list

PROVIDERS: Final = "config.providers"

_PACKAGE: Final = "org.apache.kafka.common.config.provider"
_FILE: Final = f"{_PACKAGE}.FileConfigProvider"
_DIRECTORY: Final = f"{_PACKAGE}.DirectoryConfigProvider"
_ENVIRONMENT: Final = f"{_PACKAGE}.EnvVarConfigProvider"
_PARAMETER_OF: Final = {_FILE: "allowed.paths", _DIRECTORY: "allowed.paths", _ENVIRONMENT: "allowlist.pattern"}
_PLACEHOLDER: Final = re.compile(r"\$\{(?P<provider>[^}:]*):(?:(?P<path>[^}:]*):)?(?P<key>[^}]*)\}")


def has_placeholder(text: str) -> bool:
    return _PLACEHOLDER.search(text) is not None


def is_provider_key(name: str) -> bool:
    return name == PROVIDERS or name.startswith(f"{PROVIDERS}.")


class Providers:
    """The providers that the keys `config.providers*` among `values` declare."""

    def __init__(self, values: Mapping[str, str], surroundings: Surroundings) -> None:
        self._values = {name: text.strip() for name, text in values.items() if is_provider_key(name)}
        self._names = split_list(self._values.get(PROVIDERS, ""))
        self._surroundings = surroundings

    def resolve(self, text: str) -> str:
        """The text with its placeholders replaced. What a provider returns is not searched for placeholders.

        Raises:
            UnavailableError: the file, key or variable does not exist.
            ValueError: the placeholder or its provider is wrong. The caller adds the key and its line.
        """
        return _PLACEHOLDER.sub(self._replacement, text)

    def mistakes(self) -> Iterator[tuple[str, str]]:
        """(key, message) for each parameter that Kafka's providers lack: a misspelt restriction would restrict nothing."""
        for name in self._names:
            parameter = _PARAMETER_OF.get(self._values.get(f"{PROVIDERS}.{name}.class", ""))
            if parameter is None:
                continue
            known = (f"{PROVIDERS}.{name}.class", f"{PROVIDERS}.{name}.param.{parameter}")
            longer = tuple([f"{PROVIDERS}.{each}." for each in self._names if each.startswith(f"{name}.")])
            for key in self._values:
                if key.startswith(f"{PROVIDERS}.{name}.") and key not in known and not key.startswith(longer):
                    yield key, f"unknown key '{key}'; the only parameter of this provider is {known[1]}"

    def _replacement(self, found: re.Match[str]) -> str:
        try:
            return self._look_up(found["provider"], found["path"] or "", found["key"])
        except UnavailableError as error:
            raise UnavailableError(f"{found[0]} cannot be resolved: {error}") from None
        except ValueError as error:
            raise ValueError(f"{found[0]} cannot be resolved: {error}") from None

    def _look_up(self, name: str, path: str, key: str) -> str:
        kind = self._values.get(f"{PROVIDERS}.{name}.class")
        if name not in self._names or kind is None:
            usual = {"env": _ENVIRONMENT, "dir": _DIRECTORY, "directory": _DIRECTORY}.get(name, _FILE)
            raise ValueError(f"list {name} in {PROVIDERS}, and set {PROVIDERS}.{name}.class, for example to {usual}")
        if kind not in _PARAMETER_OF:
            raise ValueError(f"Java classes cannot be loaded; the providers are {', '.join(_PARAMETER_OF)}")
        restriction = f"{PROVIDERS}.{name}.param.{_PARAMETER_OF[kind]}"
        if kind == _ENVIRONMENT:
            if path:
                raise ValueError(f"this provider takes no path; write ${{{name}:VARIABLE}}")
            return self._variable(key, restriction)
        if not path:
            raise ValueError(f"this provider needs a path; write ${{{name}:PATH:{'KEY' if kind == _FILE else 'FILE'}}}")
        path = self._allowed(path, restriction)
        if kind == _FILE:
            return self._property(path, key)
        if "/" in key or key in {"", ".", ".."}:
            raise ValueError("the last part must be the name of a file in that directory")
        return self._text(posixpath.join(path, key))

    def _variable(self, name: str, restriction: str) -> str:
        try:
            is_allowed = re.fullmatch(self._values.get(restriction, ".*"), name, re.ASCII)
        except re.error as error:
            raise ValueError(f"{restriction} is not a regular expression: {error.msg}") from None
        if not is_allowed:
            raise ValueError(f"{restriction} does not match the variable")
        if name not in self._surroundings.environment:
            raise UnavailableError("the environment variable is not set")
        return self._surroundings.environment[name]

    def _allowed(self, path: str, restriction: str) -> str:
        if not self._values.get(restriction):
            return path
        roots = split_list(self._values[restriction])
        for root in roots:
            if not posixpath.isabs(root):
                raise ValueError(f"{restriction} must list absolute paths, not {root}")
        real = self._real(path)
        if not any(PurePosixPath(real).is_relative_to(each) for each in [self._real(root) for root in roots]):
            raise ValueError(f"{real} is outside {restriction}")
        return real

    def _real(self, path: str) -> str:
        try:
            return self._surroundings.real_path(path)
        except OSError as error:
            raise UnavailableError(f"{path}: {error.strerror}") from None

    def _property(self, path: str, key: str) -> str:
        properties, malformed = scan(self._text(path, COMMENTS))
        if malformed:
            raise ValueError(f"{path}:{malformed[0].line} is not in the syntax of Java properties")
        values = {each.key: each.value for each in properties}
        if key not in values:
            raise UnavailableError(f"{path} does not have this key")
        return values[key]

    def _text(self, path: str, comments: tuple[str, ...] = ()) -> str:
        try:
            return text_of(self._surroundings.read(path), comments=comments)
        except OSError as error:
            raise UnavailableError(f"{path}: {error.strerror}") from None
        except ValueError as error:
            raise ValueError(f"{path} {error}") from None
