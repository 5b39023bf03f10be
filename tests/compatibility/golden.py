"""Golden bytes: what earlier versions wrote, next to the value that it encodes. One file in `golden/` per format.

An entry starts with `[written]` while the present code still writes exactly these bytes, and with `[read]` once it
writes a newer version of the format. All entries stay readable forever: none is removed, and no byte changes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from tests.compatibility import samples
from tests.compatibility.formats import (
    backup,
    files,
    groups,
    log_state,
    metadata,
    native,
    raft,
    shares,
    tiers,
    write_journal,
)
from tests.compatibility.formats.kinds import Format
from tests.compatibility.lists import ACCEPT
from tests.compatibility.values import evaluate, render

FORMATS: Final = (
    *native.FORMATS,
    *metadata.FORMATS,
    *raft.FORMATS,
    *files.FORMATS,
    *groups.FORMATS,
    *shares.FORMATS,
    *write_journal.FORMATS,
    *tiers.FORMATS,
    *backup.FORMATS,
    *log_state.FORMATS,
)
_FOLDER: Final = Path(__file__).parent / "golden"
_ENTRY: Final = re.compile(r"^\[(written|read)\] (.+)\n((?s:.+?))\n((?:[0-9a-f]+\n)+)", re.MULTILINE)
_HEAD: Final = re.compile(r"^\[(?:written|read)\] ", re.MULTILINE)
_BYTES_PER_LINE: Final = 60
_EVERY: Final = "every field"


class StaleExpressionError(Exception):
    """The expression of an entry names a class or a field that does not exist any more."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Golden:
    """`text` is the Python expression of the value."""

    name: str
    text: str
    content: bytes
    written: bool = True


def path_of(format_: Format) -> Path:
    return _FOLDER / f"{format_.name}.txt"


def read(format_: Format) -> list[Golden]:
    path = path_of(format_)
    text = path.read_text(encoding="utf-8") if path.exists() else ""
    found = [
        Golden(name=name, text=value, content=bytes.fromhex(content), written=state == "written")
        for state, name, value, content in _ENTRY.findall(text)
    ]
    assert len(found) == len(_HEAD.findall(text)), f"{path.name}: an entry is malformed"
    return found


def lacking(format_: Format) -> list[str]:
    """What the present code writes without a golden entry: classes, new fields of classes, handwritten samples."""
    known = [each for each in read(format_) if each.written]
    made = [kind.__name__ for kind in format_.kinds if not any(_covers(format_, kind, each) for each in known)]
    shown = {(each.name, each.text) for each in known} | {(each.name, each.content) for each in known}
    # Adding a field may leave the bytes unchanged for a value that does not set it.
    return made + [
        name
        for name, value in format_.more().items()
        if (name, render(value)) not in shown and (name, format_.write(value)) not in shown
    ]


def _covers(format_: Format, kind: type, golden: Golden) -> bool:
    """True if the entry names every field of the class: a field that was added later is missing in its text."""
    if not golden.name.startswith(f"{kind.__name__}, {_EVERY}"):
        return False
    try:
        return render(_value(format_, golden)) == golden.text
    except StaleExpressionError:
        return True  # `complaint` reports it


def _value(format_: Format, golden: Golden) -> Any:
    try:
        return evaluate(golden.text, format_.names)
    except (NameError, TypeError, AttributeError) as error:
        raise StaleExpressionError(str(error)) from error


def _samples(format_: Format) -> Iterator[tuple[str, Any]]:
    def accepts(value: Any) -> bool:
        try:
            return render(format_.read(format_.write(value), value)) == render(value)
        except Exception:  # noqa: BLE001 - codecs refuse a value in many ways
            return False

    new = lacking(format_)
    for kind in format_.kinds:
        if kind.__name__ in new:
            for number, value in enumerate(samples.variants(kind, accepts), 1):
                yield f"{kind.__name__}, {_EVERY if number == 1 else f'variant {number}'}", value
            if accepts(samples.least(kind)):
                yield f"{kind.__name__}, least", samples.least(kind)
    for name, value in format_.more().items():
        if name in new:
            assert accepts(value), f"{format_.name}: {name} does not survive a round trip"
            yield name, value


def accept(format_: Format) -> int:
    """Add the missing entries; returns their number."""
    known = {(each.name, each.content) for each in read(format_)}
    new = [Golden(name=name, text=render(value), content=format_.write(value)) for name, value in _samples(format_)]
    new = [each for each in new if (each.name, each.content) not in known]
    if new:
        path = path_of(format_)
        before = path.read_text(encoding="utf-8") if path.exists() else f"# {format_.head}\n"
        path.write_text(before + "".join(map(_shown, new)), encoding="utf-8")
    return len(new)


def _shown(golden: Golden) -> str:
    digits = golden.content.hex()
    lines = [digits[at : at + 2 * _BYTES_PER_LINE] for at in range(0, len(digits), 2 * _BYTES_PER_LINE)]
    return "\n".join(("", f"[written] {golden.name}", golden.text, *lines, ""))


def complaint(format_: Format, golden: Golden) -> str:
    """How the present code fails on an entry, and how to fix it; empty if it does not fail."""
    place = f"{golden.name} in tests/compatibility/golden/{path_of(format_).name}"
    try:
        value = _value(format_, golden)
    except StaleExpressionError as error:
        return (
            f"The present code cannot represent {place}: {error}.\nEffect: {format_.effect}.\nFix: keep the class and the field. If only a "
            "name has changed, change it in the expression of this entry as well, and leave the bytes as they are."
        )
    right = render(value)
    try:
        found = render(format_.read(golden.content, value))
    except Exception as error:  # noqa: BLE001 - codecs fail in many ways
        found = f"{type(error).__name__}: {error}"
    if found != right:
        return (
            f"The present code misreads {place}.\nEffect: {format_.effect}.\n"
            f"Fix: earlier versions have written these bytes, so every later version has to read them.\nread:     {found}\nexpected: {right}"
        )
    content = format_.write(value) if golden.written else golden.content
    if content != golden.content:
        pairs = enumerate(zip(content, golden.content, strict=False))
        at = next((at for at, (one, other) in pairs if one != other), min(len(content), len(golden.content)))
        return (
            f"The present code writes other bytes for {place}, from byte {at} on.\nEffect: {format_.effect}, because earlier versions do "
            "not know these bytes.\nFix: give the new form its own version, and write it only where every reader knows it. Then replace "
            f"[written] by [read] in this entry and run `{ACCEPT}`.\nwritten:  {content.hex()}\nexpected: {golden.content.hex()}"
        )
    return ""
