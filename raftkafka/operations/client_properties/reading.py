"""Reads a client's properties, and keeps track of the keys that were applied.

Files have Java's syntax, in any encoding that `server.properties` may have. librdkafka's files have no escapes, so a
backslash in one of their secrets is an ordinary character.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.text_files import text_of
from raftkafka.settings.files.properties import COMMENTS, check_kind, natural_lines, parse
from raftkafka.settings.files.surroundings import Surroundings
from raftkafka.settings.providers import PROVIDERS, Providers, has_placeholder, is_provider_key

Warn = Callable[[str], None]

_KEY_OF_LIBRDKAFKA: Final = re.compile(
    r"\s*(?:sasl\.(?:username|password|mechanisms|oauthbearer\.client\.(?:id|secret))"
    r"|ssl\.(?:ca|certificate|key)\.(?:location|pem))\s*="
)
_SECRET_LINE: Final = re.compile(
    r"\s*(?P<key>sasl\.(?:username|password|oauthbearer\.client\.(?:id|secret))|ssl\.(?:key|keystore)\.password)"
    r"\s*=(?P<value>.*)"
)
_ESCAPE_OF_JAVA: Final = re.compile(r"\\(?:[\\=:#! ]|u[0-9A-Fa-f]{4})")
"""The escapes that Java writes into a password."""
_NEW_ENTRY: Final = re.compile(r"\s*(?:$|#|[a-z][a-z0-9.]*\s*=)")
_USUAL_PROVIDER: Final = re.compile(r"\$\{(?:file|dir|directory|env):")


class Placed(str):
    """A value that remembers its file and line, even after its properties are merged with others."""

    __slots__ = ("place",)
    place: str


def properties_in(content: bytes, *, source: str, warn: Warn) -> dict[str, str]:
    """The properties of a file; of a repeated key, the last one counts. Raises ConfigurationError."""
    try:
        check_kind(text := text_of(content, comments=COMMENTS))
    except ValueError as error:
        raise ConfigurationError(f"{source}: the file {error}") from error
    lines = natural_lines(text)
    if any(map(_KEY_OF_LIBRDKAFKA.match, lines)):
        for index, (line, following) in enumerate(zip(lines, [*lines[1:], ""], strict=True)):
            lines[index] = _in_javas_syntax(line, following, f"{source}:{index + 1}", warn)
    found: dict[str, str] = {}
    for each in parse("\n".join(lines), source=source):
        # The order of the keys is that of the lines that count.
        found.pop(each.key, None)
        found[each.key] = value = Placed(each.value)
        value.place = f"{source}:{each.line}"
        if len(value) > 1 and value[0] == value[-1] == '"':
            warn(f"{value.place}: the quotation marks are part of the value")
    return found


def _in_javas_syntax(line: str, following: str, place: str, warn: Warn) -> str:
    """Escape the backslashes of a secret, unless all of them look like Java's escapes."""
    found = _SECRET_LINE.fullmatch(line.rstrip())
    if found is None or "\\" not in line:
        return line
    rest = _ESCAPE_OF_JAVA.sub("", found["value"])
    if "\\" in (rest if _NEW_ENTRY.match(following) else rest.removesuffix("\\")):
        return line.replace("\\", "\\\\")
    if rest != found["value"]:
        warn(
            f"{place}: {found['key']}: the backslashes are read as Java's escapes, and librdkafka would keep them; "
            "double each one that is part of the value"
        )
    return line


class ClientProperties:
    """Properties whose values are trimmed and have their placeholders resolved. Methods raise ConfigurationError."""

    def __init__(self, given: Mapping[str, str], surroundings: Surroundings) -> None:
        self.surroundings = surroundings
        self._given = given
        self._providers = Providers(given, surroundings)
        self._untaken = [key for key in given if not is_provider_key(key)]
        for key, message in self._providers.mistakes():
            raise self.error(key, message)

    @property
    def untaken(self) -> tuple[str, ...]:
        """The keys that were not asked for so far."""
        return tuple(self._untaken)

    def last_of(self, *keys: str) -> str | None:
        """Of keys that set the same thing, the one that is given last."""
        return next((key for key in reversed(list(self._given)) if key in keys), None)

    def take(self, *keys: str) -> str | None:
        """The value of the last of these keys; None if none is given."""
        key = self.last_of(*keys)
        if key is None:
            return None
        self._untaken = [each for each in self._untaken if each not in keys]
        text = self._given[key]
        # Without providers, most text that resembles a placeholder is a password.
        if has_placeholder(text) and (PROVIDERS in self._given or _USUAL_PROVIDER.search(text)):
            try:
                text = self._providers.resolve(text)
            except ValueError as error:
                raise self.error(key, str(error)) from error
        return text.strip()

    def take_flag(self, key: str, *, default: bool) -> bool:
        """Takes librdkafka's spellings of true and false too."""
        text = (self.take(key) or str(default)).lower()
        if text not in {"true", "t", "1", "false", "f", "0"}:
            raise self.error(key, "must be true or false")
        return text in {"true", "t", "1"}

    def refuse(self, key: str, remedy: str, *, unless: str = "") -> None:
        """Raise if the key has a value. The regular expression `unless` matches the values that are applied anyway."""
        text = self.take(key)
        if text and not re.fullmatch(unless, text, re.IGNORECASE):
            raise self.error(key, f"is not supported{' with this value' if unless else ''}; {remedy}")

    def label(self, key: str) -> str:
        """The key for a message, behind its file and line."""
        value = self._given.get(key)
        return f"{value.place}: {key}" if isinstance(value, Placed) else key

    def error(self, key: str, text: str) -> ConfigurationError:
        return ConfigurationError(f"{self.label(key)}: {text}")
