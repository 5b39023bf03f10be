"""Which facts the user docs show. Only these are promised."""

from __future__ import annotations

import builtins
import re
from functools import cache
from pathlib import Path
from typing import Final

from tests.compatibility import facts
from tests.compatibility.facts import Facts

_PAGES: Final = (
    "README*.md",
    "docs/guides/*.md",
    "docs/operations/*.md",
    "docs/reference/*.md",
    "ops/**/*.md",
    "deploy/**/*.md",
)
_OF_THE_WIRE: Final = "protocol*.md"
"""These pages name the classes of requests and responses as messages, and not as Python."""
API_PAGE: Final = "docs/reference/python-api.md"
"""This generated page tells exactly which class has which member, so its words count for no other class."""
_SIGNATURE: Final = re.compile(r"^(?:async def |def )?(\w+)\((\n(?: .*\n)*|.*)", re.MULTILINE)
_MEMBER: Final = re.compile(r"^(?:async def |def |\.|(?=[A-Z\d_]+$))(\w+)", re.MULTILINE)
_CODE: Final = re.compile(r"^ *```.*?^ *```|`[^`\n]+`", re.MULTILINE | re.DOTALL)
_OF_PYTHON: Final = re.compile(r"```python|raftkafka\.(client|tasks|testing)")
_ATTRIBUTE: Final = re.compile(r"(?:\.|`|`await )(\w+)(?=[^\w.=-]|\.\w+\()")
_WORD: Final = re.compile(r"\w+")
_BUCKET: Final = re.compile(r'(\w+)_bucket{le="([^"]+)"}')
_IF_NAMED: Final = ("extra", "fixture", "variable")
_FAMILY: Final = re.compile(r"`([A-Z_]+_)\*`")
"""`OTEL_*` names every variable with that prefix."""
_NAMED_IN_HELP: Final = ("SIGNAL",)
"""The manual refers to the `--help` of Kafka's scripts, which names these variables."""
_FACT: Final = re.compile(
    r"(?P<owner>\w+)(?:\.(?P<member>\w+))?(?:\(\**(?P<parameter>\w+).*| is a (?P<base>\w+)| compares)?"
)


@cache
def code_in(checkout: Path, *, of_python: bool = False) -> str:
    """The code blocks and code spans of the pages for users, or of those about the Python API, except `API_PAGE`."""
    files = [file for pattern in _PAGES for file in checkout.glob(pattern) if not file.match(_OF_THE_WIRE)]
    pages = [file.read_text(encoding="utf-8") for file in files if file != checkout / API_PAGE]
    return "\n".join(code for page in pages if not of_python or _OF_PYTHON.search(page) for code in _CODE.findall(page))


def _api_page(checkout: Path) -> str:
    """Release 0.6.0 has no such page."""
    return file.read_text(encoding="utf-8") if (file := checkout / API_PAGE).exists() else ""


def _on_api_page(found: Facts, checkout: Path) -> set[str]:
    """The facts of the list `programs` that the blocks under a class's or a function's heading show."""
    sections = {
        section.partition("\n")[0]: "\n".join(re.findall(r"^```text\n(.*?)^```", section, re.MULTILINE | re.DOTALL))
        for section in _api_page(checkout).split("\n### ")[1:]
    }
    members = {owner: set(_MEMBER.findall(code)) for owner, code in sections.items()}
    parameters = {
        (owner, name): set(_WORD.findall(text))
        for owner, code in sections.items()
        for name, text in _SIGNATURE.findall(code)
    }
    with_required_arguments = {
        name.partition("(")[0] for name, value in found.items() if value.startswith(facts.REQUIRED)
    }

    def is_shown(name: str) -> bool:
        owner, member, parameter, base = _FACT.fullmatch(name).groups()
        if owner not in sections:
            return False
        if member and member.startswith("__"):
            return True
        if parameter:
            return parameter in parameters.get((owner, member or owner), ())
        if member:  # the fields of a value class stand in its constructor
            is_field = found[name].startswith("field")
            return member in members[owner] or (is_field and member in parameters.get((owner, owner), ()))
        if base and found[owner] == "exception":
            return base in sections or hasattr(builtins, base)
        # A result that programs do not build promises only its members, so it may get further fields.
        return (owner, owner) in parameters or owner not in with_required_arguments

    return set(filter(is_shown, found))


def signatures(found: Facts, checkout: Path) -> set[str]:
    """The facts of the list `programs` that the docs of a checkout show.

    A class counts if the docs name it, or if a program must build it as an argument. The docs seldom name the class of a
    result, so a member of any other class counts if a page about the Python API shows an attribute of that name.
    Special methods count because syntax calls them, and so do all members of an enum or a protocol that counts.
    All that `API_PAGE` lists counts too.
    """
    code = code_in(checkout)
    words = set(_WORD.findall(code))
    attributes = set(_ATTRIBUTE.findall(code_in(checkout, of_python=True)))
    with_all_members = set(re.findall(r"\bhelp\((\w+)\)", code))
    parsed = [(_FACT.fullmatch(name), value) for name, value in found.items()]
    built = set(words)

    def is_shown(fact: re.Match[str], value: str) -> bool:
        owner, member, parameter, base = fact.groups()
        if owner in with_all_members:
            return True
        if base:
            return owner in built and (base in words or hasattr(builtins, base))
        if member is None:
            has_member = owner in built
        elif owner in built:
            is_demanded = found[f"{owner}.{member}"].startswith(facts.REQUIRED)
            has_member = member in words or member.startswith("__") or member.isupper() or is_demanded
        else:
            has_member = member in attributes or member.startswith("__")
        # A call passes the other arguments without their names, or must pass them.
        has_parameter = not parameter or parameter in words or not value.startswith("by name")
        return has_member and has_parameter

    shown: set[str] = set()
    while new := [(fact, value) for fact, value in parsed if fact[0] not in shown and is_shown(fact, value)]:
        for fact, value in new:
            shown.add(fact[0])
            built.update(_WORD.findall(value) if fact["parameter"] else ())
    return shown | _on_api_page(found, checkout)


def imports(found: Facts, checkout: Path) -> set[str]:
    """The facts of the list `imports` whose module and name the docs of a checkout show."""
    code = code_in(checkout)
    paths = set(re.findall(r"\braftkafka(?:\.\w+)*", code))
    programs = facts.read(checkout / "tests/compatibility/lists/programs.txt")
    names = {*_WORD.findall(code), *signatures(programs, checkout)}
    listed = set(_api_page(checkout).splitlines())

    def is_shown(statement: str) -> bool:
        _, module, _, name = statement.split()
        return statement in listed or (name in names and (module in paths or f"{module}.{name}" in paths))

    return set(filter(is_shown, found))


def metrics(found: Facts, checkout: Path) -> set[str]:
    """The reference lists all metrics and labels. A bucket counts only if the docs of a checkout select it."""
    selected = {f"{name} up to {end}" for name, end in _BUCKET.findall(code_in(checkout))}
    return {name for name, value in found.items() if value != "bucket" or name in selected}


def package(found: Facts, checkout: Path) -> set[str]:
    """The facts of the package, except the extras, fixtures and variables that the docs of a checkout do not name."""
    code = f"{code_in(checkout)} {_api_page(checkout)}"
    words = {*_WORD.findall(code), *_NAMED_IN_HELP}
    prefixes = tuple(_FAMILY.findall(code))
    parts = {name: name.partition(" ") for name in found}
    return {
        name
        for name, (kind, _, word) in parts.items()
        if kind not in _IF_NAMED or word in words or word.startswith(prefixes)
    }
