"""`ssl.principal.mapping.rules`: from the name in a certificate to a user. Pure.

`RULE:pattern/replacement/[L|U]` and `DEFAULT`, with commas between; the first one that matches decides (KIP-371).
Patterns and replacements are Java's. A rule that cannot be read that way is still accepted in Python's syntax, which
earlier releases took.
"""

from __future__ import annotations

import re
import warnings
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen

_KEY: Final = "ssl.principal.mapping.rules"
_RULE: Final = re.compile(r"RULE:(?P<pattern>(?:\\.|[^\\/])*)/(?P<replacement>(?:\\.|[^\\/])*)/(?P<case>[LU]?)|DEFAULT")
_SEPARATORS: Final = re.compile(r"[\s,]*")
_DIFFERENCES: Final = (
    ("pattern", r"\\[wWdDsS]|\(\?[a-z]*i", r"\w, \d, \s and (?i) now apply to ASCII only, unless (?U) comes first"),
    ("pattern", r"(?<!\\)\[[^]]*(?:(?<!\\)\[|&&)|\\v", r"\v, and [ and && inside a class, now have Java's meaning"),
    ("replacement", r"\\|\$\{|\$[0-9]{2}", "a backslash, ${name} and $10 in the replacement now have Java's meaning"),
)
_AS_BEFORE: Final = "is read in Python's syntax, and Kafka may read it differently"
_ENDS_WITH_THE_NAME: Final = re.compile(r"(?<!\\)(?:\$|\.[*+])\)*\Z")

_Mapper = Callable[[str], str | None]


@frozen
class Rule:
    """`mapper` gives None for a name that does not match. Without a mapper, the rule keeps the name as it is."""

    mapper: _Mapper | None = None
    case: str = ""

    def applied(self, name: str) -> str | None:
        """None where the rule does not match the whole name."""
        mapped = name if self.mapper is None else self.mapper(name)
        if mapped is None:
            return None
        return mapped.lower() if self.case == "L" else mapped.upper() if self.case == "U" else mapped


def parse_rules(text: str) -> tuple[Rule, ...]:
    """Raises ConfigurationError: a rule is malformed, or uses a part of Java's syntax that is not supported."""
    return tuple([_rule(found) for found in _split(text)]) or (Rule(),)


def principal_of(name: str, rules: Sequence[Rule]) -> str | None:
    """The user for a distinguished name (RFC 2253); None where no rule matches, and the login is refused."""
    for rule in rules:
        mapped = rule.applied(name)
        if mapped is not None:
            return mapped
    return None


def notes_on(text: str) -> list[str]:
    """Sentences on the rules that may give another user than in earlier releases, or than in Kafka.

    Raises:
        ConfigurationError: as `parse_rules`.
    """
    notes: list[str] = []
    for found in _split(text):
        if found[0] != "DEFAULT" and (before := _in_pythons_syntax(found)) is not None:
            notes += [f"{_KEY}: {found[0]}: {each}" for each in _differences(found, before)]
    return notes


def changed_rules(text: str) -> list[str]:
    """Those of `notes_on` that are about earlier releases: a rule in Python's syntax is read as it was."""
    return [each for each in notes_on(text) if _AS_BEFORE not in each]


def _differences(found: re.Match[str], before: _Mapper) -> Iterator[str]:
    try:
        _in_javas_syntax(found)
    except ValueError as error:
        yield f"{_AS_BEFORE}: {error}"
        return
    yield from [text for part, sign, text in _DIFFERENCES if re.search(sign, found[part])]
    pattern = found["pattern"]
    matches_again_at_the_end = before("") is not None and not pattern.startswith("^")
    if matches_again_at_the_end or not _ENDS_WITH_THE_NAME.search(pattern):
        yield "as in Kafka, the replacement now applies to every match in the name; put the pattern between ^ and $"


def _split(text: str) -> Iterator[re.Match[str]]:
    rest = text
    while rest := _SEPARATORS.sub("", rest, count=1):
        found = _RULE.match(rest)
        if found is None:
            raise ConfigurationError(f"{_KEY}: {rest!r} does not begin with RULE:pattern/replacement/[LU] or DEFAULT")
        yield found
        rest = rest[found.end() :].strip()
        if rest and not rest.startswith(","):
            raise ConfigurationError(f"{_KEY}: a comma is missing before {rest!r}")


def _rule(found: re.Match[str]) -> Rule:
    if found[0] == "DEFAULT":
        return Rule()
    try:
        return Rule(mapper=_in_javas_syntax(found), case=found["case"])
    except ValueError as error:
        mapper = _in_pythons_syntax(found)
        if mapper is None:
            raise ConfigurationError(f"{_KEY}: {found[0]}: {error}") from error
        return Rule(mapper=mapper, case=found["case"])


def _in_javas_syntax(found: re.Match[str]) -> _Mapper:
    # Imported on first use: most nodes have no rules.
    from raftkafka.security.java_regex import JavaPattern

    pattern = JavaPattern(found["pattern"])
    replacement = pattern.replacement(_with_missing_groups_as_text(found["replacement"], pattern.group_count))
    return lambda name: pattern.replace_all(name, replacement) if pattern.matches(name) else None


def _with_missing_groups_as_text(replacement: str, group_count: int) -> str:
    """Kafka puts a backslash before a `$7` that names no group, unless the pattern has no groups at all.

    It does not count the backslashes that it has inserted, so each further one lands one place earlier.
    """
    result = replacement
    for found in re.finditer(r"\$([1-9])", replacement):
        if 0 < group_count < int(found[1]):
            result = f"{result[: found.start()]}\\{result[found.start() :]}"
    return result


def _in_pythons_syntax(found: re.Match[str]) -> _Mapper | None:
    """The replacement is literal text with `$0` to `$9`."""
    try:
        with warnings.catch_warnings(action="ignore"):
            pattern = re.compile(found["pattern"])
    except re.error, ValueError, OverflowError, RecursionError:
        return None
    if any(int(each) > pattern.groups for each in re.findall(r"\$(\d)", found["replacement"])):
        return None

    def mapper(name: str) -> str | None:
        match = pattern.fullmatch(name)
        return None if match is None else re.sub(r"\$(\d)", lambda at: match[int(at[1])] or "", found["replacement"])

    return mapper
