"""Removes secrets from text that no allow-list can describe, such as a log.

It removes the secrets that it has been told, also in encoded forms, and whatever has the shape of a secret or a record.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterator, Mapping
from typing import Final
from urllib.parse import quote, quote_plus, unquote

HIDDEN: Final = "[hidden]"
_SHORT: Final = 6
"""A shorter secret is removed only as a whole word, because it is part of many harmless ones."""
_NAME: Final = r"(?:password|passphrase|secret|token|hmac|credentials?|user\.info|jaas\.config|(?:access|secret|api|account)[._-]?key)"
_QUOTED: Final = r"""(?:\\?"(?:[^"\\\n]|\\.)*"?|'[^'\n]*'?)"""
_PRIVATE_KEY: Final = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----(?:(?s:.){0,16000}?-----END [A-Z ]*-----|.*)")
_URL_LOGIN: Final = re.compile(r"(://)([^\s\"'/]*:[^\s\"]*|[^\s\"'/]+)(?=@)")
_URL_QUERY: Final = re.compile(r"(://[^\s\"'?]*\?)([^\s\"']+)")
_SHAPES: Final = (
    _URL_LOGIN,
    _URL_QUERY,
    re.compile(r"(?i)(LoginModule\s+(?:required|requisite|sufficient|optional)\s)[^\n]*"),
    re.compile(rf"""(?i)({_NAME}(?:=|["']: ?))(?:{_QUOTED}|[^\s,;]+)"""),
    re.compile(r"""(?i)(authorization["']?[=:] ?["']?)[^\n"']+"""),
    re.compile(r"\b((?:Bearer|Basic) )[\w+/=.~-]{12,}"),
    re.compile(r"\b()eyJ[\w-]+\.[\w-]+\.[\w-]*"),  # a JSON web token
    # A node that refuses its file quotes the first word of a stray line, which may be a password.
    re.compile(r"(unknown key ')(?![a-z][a-z0-9_-]*(?:\.[a-z0-9_-]+)+')\S*(?=')"),
    # Nodes log no records, but the message of an unforeseen exception may quote bytes.
    re.compile(r"""((?<![\w'"])b)(?:'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*")"""),
)
"""The first group of each stays."""
_SECRET_VARIABLE: Final = re.compile(r"(?i)PASSW|SECRET|TOKEN|_KEY|HEADERS|CREDENTIAL|JAAS|USER_INFO")
_JAAS_OPTION: Final = re.compile(
    r"""(?i)(?:password|secret|user_\S+?)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|([^\s;]+))"""
)
_LONG_WORD: Final = re.compile(r"[\w+/~-]{16,}")


class Secrets:
    """The secrets that the command has seen."""

    def __init__(self) -> None:
        self._forms: set[str] = set()

    def learn(self, value: str) -> None:
        """Remember a secret. It may have parts that are secrets too, as a JAAS config or a key in JSON has."""
        parts = {value, *_LONG_WORD.findall(value.replace("\\n", "\n"))}
        parts |= {re.sub(r"\\(.)", r"\1", "".join(each)) for each in _JAAS_OPTION.findall(value)}
        if login := re.fullmatch(r"[^\s:]+:(?!//)(.+)", value.strip()):
            parts.add(login[1])
        for part in filter(None, map(str.strip, parts)):
            self._forms.update(_forms_of(part))

    def learn_urls(self, text: str) -> None:
        """Remember the passwords and signatures in the URLs of a text."""
        for _, login in _URL_LOGIN.findall(text):
            self.learn(unquote(login))
        for _, query in _URL_QUERY.findall(text):
            for word in _LONG_WORD.findall(unquote(query)):
                self.learn(word)

    def learn_keys(self, text: str) -> None:
        """Remember the private keys in PEM text."""
        for key in _PRIVATE_KEY.findall(text):
            self.learn(key)

    def learn_variables(self, variables: Mapping[str, str]) -> None:
        """Remember the secrets of an environment."""
        for name, value in variables.items():
            self.learn_urls(value)
            if not _SECRET_VARIABLE.search(name) or name.endswith(("_FILE", "_PATH")):
                continue
            headers = [each.partition("=")[2] for each in unquote(value).split(",")] if "HEADERS" in name else []
            for each in (value, *headers, *(header.rpartition(" ")[2] for header in headers)):
                # Switches such as TOKENIZERS_PARALLELISM=false would garble every file.
                if each.lower() not in ("0", "1", "true", "false"):
                    self.learn(each)

    def removed_from(self, text: str) -> str:
        parts, kept_from = list[str](), 0
        for start, end in sorted(self._spans_in(text)):
            if start > kept_from or not parts:
                parts += text[kept_from:start], HIDDEN
            kept_from = max(kept_from, end)
        return "".join([*parts, text[kept_from:]])

    def _spans_in(self, text: str) -> Iterator[tuple[int, int]]:
        """Every rule sees the original text. Otherwise the password "secret" would hide `secret=` from its rule."""
        yield from (each.span() for each in _PRIVATE_KEY.finditer(text))
        for form in self._forms:
            if form in text:
                pattern = re.escape(form) if len(form) >= _SHORT else rf"(?<![^\W_]){re.escape(form)}(?![^\W_])"
                yield from (each.span() for each in re.finditer(pattern, text))
        for shape in _SHAPES:
            yield from ((each.end(1), each.end()) for each in shape.finditer(text))


def _forms_of(secret: str) -> Iterator[str]:
    raw = secret.encode(errors="replace")
    yield from (secret, json.dumps(secret)[1:-1], repr(secret)[1:-1], quote(raw), quote(raw, safe=""), quote_plus(raw))
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        yield encode(raw).decode()
        # Inside a longer text, such as `user:password`, the encoding depends on the position. Its ends mix with the
        # neighbours.
        for shift in range(3):
            middle = encode(bytes(shift) + raw)[-(-shift * 4 // 3) : (shift + len(raw)) * 4 // 3]
            if len(middle) >= _SHORT:
                yield middle.decode()
    if len(raw) >= _SHORT:
        yield raw.hex()
