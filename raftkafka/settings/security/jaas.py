"""Parses the values of `sasl.jaas.config` as Kafka does, and JAAS files as the JDK does.

The two grammars differ: only a value takes single quotes, and only a file has sections and `${property}`. Messages
quote nothing from the text, because a misplaced quote turns part of a password into a name.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.model.text_files import text_of
from raftkafka.settings.files.java_options import expanded
from raftkafka.settings.security.jaas_tokens import END, WORD, Token, tokens_of

_FLAGS: Final = ("required", "requisite", "sufficient", "optional")
_LOOSE_MODULE: Final = re.compile(rf"(?s)(?P<name>[\w.$]+)\s+(?P<flag>{'|'.join(_FLAGS)})\b(?P<options>.*)")
_LOOSE_OPTION: Final = re.compile(r'\s*(?P<name>[\w.-]+)\s*=\s*(?:"(?P<quoted>(?:\\.|[^"\\])*)"|(?P<bare>[^\s;"]+))')


@frozen
class LoginModule:
    """One entry: `name flag option=value ...;`. `flag` is in lower case. Of a repeated option, the last one counts."""

    name: str
    flag: str
    options: Mapping[str, str]
    line: int = 1


class _SyntaxError(ValueError):
    """The text breaks the grammar at `line`."""

    def __init__(self, token: Token, problem: str) -> None:
        super().__init__(problem)
        self.line = token.line


def parse_value(text: str) -> LoginModule:
    """The login module in a value of `sasl.jaas.config`.

    A value that Kafka refuses is still accepted in the loose form, which earlier releases took: the semicolon is
    optional, a value without quotes ends only at a space, and a backslash only protects the next character.

    Raises:
        ValueError: the message says what is wrong, and the caller adds the key and its line.
    """
    try:
        return parse_strictly(text)
    except ValueError:
        module = _parse_loosely(text, takes_single_quotes=True)
        if module is None:
            raise
        return module


def changed_options(text: str) -> tuple[str, ...]:
    """The options that earlier releases read with another value."""
    before = _parse_loosely(text, takes_single_quotes=False)
    if before is None:
        return ()
    now = parse_value(text).options
    return tuple([name for name, value in before.options.items() if now.get(name) != value])


def parse_strictly(text: str) -> LoginModule:
    """Like `parse_value`, but only for the values that Kafka accepts."""
    tokens = tokens_of(text)
    module = _module(next(tokens), tokens, None)
    if next(tokens).kind != END:
        raise ValueError("there is text after the ';' that ends the login module; only one module is allowed")
    return module


def format_value(module: LoginModule) -> str:
    """The value of `sasl.jaas.config` that `parse_value` reads as this module."""
    options = [f" {_quoted(name)}={_quoted(value)}" for name, value in module.options.items()]
    return f"{_quoted(module.name)} {module.flag}{''.join(options)};"


def _quoted(text: str) -> str:
    return '"' + re.sub(r'["\\\r\n]', lambda found: f"\\{ord(found[0]):03o}", text) + '"'


def parse_file(content: bytes, *, source: str, properties: Mapping[str, str]) -> dict[str, tuple[LoginModule, ...]]:
    """The sections of a JAAS file that are not empty. `properties` are the system properties for `${name}`.

    Raises:
        ConfigurationError: the message begins with `source` and the line.
    """
    try:
        sections = _sections(tokens_of(text_of(content, comments=("//", "/*", "*")), more_letters="*"), properties)
    except _SyntaxError as error:
        raise ConfigurationError(f"{source}:{error.line}: {error}") from None
    except ValueError as error:
        raise ConfigurationError(f"{source}: the file {error}") from None
    return {name: modules for name, modules in sections.items() if name is not None and modules}


def _sections(tokens: Iterator[Token], properties: Mapping[str, str]) -> dict[str | None, tuple[LoginModule, ...]]:
    sections: dict[str | None, tuple[LoginModule, ...]] = {}
    while (name := next(tokens)).kind != END:
        if next(tokens).kind != "{":
            hint = "a comment begins with //, not with #" if name.kind == "#" else "as in: KafkaServer { ... };"
            raise _SyntaxError(name, f"expected the name of a section and '{{'; {hint}")
        modules: list[LoginModule] = []
        while (token := next(tokens)).kind != "}":
            if token.kind == END:
                raise _SyntaxError(name, "the section does not end with '};'")
            modules.append(_module(token, tokens, properties))
        if next(tokens).kind != ";":
            raise _SyntaxError(token, "';' is missing after the '}' of the section")
        if _name(name) in sections:
            raise _SyntaxError(name, "an earlier section has the same name")
        sections[name.text] = tuple(modules)
    return sections


def _module(first: Token, tokens: Iterator[Token], properties: Mapping[str, str] | None) -> LoginModule:
    """`properties` is None for a value of `sasl.jaas.config`."""
    if properties is not None:
        tokens = map(_without_single_quotes, tokens)
        _without_single_quotes(first)
    name = _name(first)
    if not name:
        raise _SyntaxError(first, 'expected a login module, as in: PlainLoginModule required username="alice";')
    flag = (_name(next(tokens)) or "").upper().lower()
    if flag not in _FLAGS:
        raise _SyntaxError(first, f"the name of the login module must be followed by one of {', '.join(_FLAGS)}")
    options: dict[str, str] = {}
    count = 0
    while (key := next(tokens)).kind != ";":
        count += 1
        value = _value(key, tokens, count)
        if properties is not None:
            value = _expanded(key, value, properties, count)
        if (option := _name(key)) is not None:
            options[option] = value
    return LoginModule(name=name, flag=flag, options=options, line=first.line)


def _value(key: Token, tokens: Iterator[Token], count: int) -> str:
    equals = next(tokens)
    if equals.kind != "=" and key.kind in {END, "}"}:
        raise _SyntaxError(key, "the login module does not end with ';', or a value with '/' is not in double quotes")
    if equals.kind != "=":
        hint = "; a comment begins with //, not with #" if key.kind == "#" else ""
        raise _SyntaxError(key, f'option {count} of the login module is not of the form name="value"{hint}')
    value = next(tokens).text
    if value is None:
        raise _SyntaxError(key, f"the value of option {count} of the login module must be in double quotes")
    return value


def _expanded(key: Token, value: str, properties: Mapping[str, str], count: int) -> str:
    if key.text is None:
        raise _SyntaxError(key, f"the name of option {count} of the login module must be in double quotes")
    try:
        result = expanded(value, properties)
    except ValueError as error:
        raise _SyntaxError(key, str(error)) from None
    if value and not result:
        raise _SyntaxError(key, "${...} names a system property that is empty")
    return result


def _without_single_quotes(token: Token) -> Token:
    if token.kind == "'":
        raise _SyntaxError(token, "a JAAS file takes double quotes, not single quotes")
    return token


def _name(token: Token) -> str | None:
    """Java takes a no-break space for a letter, and then ignores the name that it is part of."""
    if token.kind == WORD and re.search(r"\s", token.text or ""):
        raise _SyntaxError(token, "there is a no-break space or a similar character; replace it with a plain space")
    return token.text


def _parse_loosely(text: str, *, takes_single_quotes: bool) -> LoginModule | None:
    """Earlier releases kept single quotes in a value. A missing semicolon must not bring them back."""
    found = _LOOSE_MODULE.fullmatch(text.strip().removesuffix(";"))
    if found is None:
        return None
    rest, at = found["options"].rstrip(), 0
    options: dict[str, str] = {}
    while at < len(rest):
        option = _LOOSE_OPTION.match(rest, at)
        if option is None:
            return None
        bare = option["bare"]
        if bare and takes_single_quotes and re.fullmatch("'[^']+'", bare):
            bare = next(tokens_of(bare)).text
        options[option["name"]] = bare or re.sub(r"\\(.)", r"\1", option["quoted"])
        at = option.end()
    return LoginModule(name=found["name"], flag=found["flag"], options=options)
