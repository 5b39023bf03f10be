"""The table of frozen lists: the source of each, and the effect on users when a line disappears or changes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from tests.compatibility import facts, shown
from tests.compatibility.facts import Facts
from tests.compatibility.readers import answers, programs
from tests.support.paths import ROOT

_FOLDER: Final = Path(__file__).parent / "lists"
ACCEPT: Final = ".venv/bin/python -m tests.compatibility.accept"
_SHOWN_MAX: Final = 40


@dataclass(frozen=True, slots=True, kw_only=True)
class FrozenList:
    """`effect` says what users see when a line disappears or changes.

    `promised` selects the facts that the docs of a checkout show, and only these are added. `still_holds` checks a frozen
    name that `read` does not report.
    """

    name: str
    head: str
    effect: str
    read: Callable[[], Iterator[tuple[str, str]]]
    still_holds: Callable[[str], bool] = lambda _: False
    promised: Callable[[Facts, Path], Collection[str]] = lambda found, _: found

    @property
    def path(self) -> Path:
        return _FOLDER / f"{self.name}.txt"

    def present(self) -> dict[str, str]:
        """The facts of the present code."""
        found = facts.collected(self.read())
        for name, value in facts.read(self.path).items():
            if name not in found and self.still_holds(name):
                found[name] = value
        return found

    def difference(self, present: Facts) -> facts.Difference:
        """How the present code differs from the list. Additions that are not promised do not count."""
        found = facts.difference(facts.read(self.path), present)
        promised = self.promised(present, ROOT)
        return replace(found, added={name: value for name, value in found.added.items() if name in promised})

    def accept(self, present: Facts) -> int:
        """Add new facts that break no user; returns their number."""
        if added := self.difference(present).added:
            facts.write(self.path, self.head, {**facts.read(self.path), **added})
        return len(added)


LISTS: Final = (
    FrozenList(
        name="programs",
        head="What the user docs show of the Python API: names, signatures, fields, members",
        effect="programs fail with AttributeError or TypeError, or behave differently",
        read=programs.signatures,
        promised=shown.signatures,
    ),
    FrozenList(
        name="imports",
        head="Where programs import these names from",
        effect="programs fail with ImportError",
        read=programs.imports,
        still_holds=programs.can_import,
        promised=shown.imports,
    ),
    FrozenList(
        name="answers",
        head="Exit codes of commands, and the documents that --json prints",
        effect="scripts miss a field, or take a failure for a success",
        read=answers.facts,
    ),
)


def complaint(frozen: FrozenList, present: Facts) -> str:
    """What is wrong with the present code, and how to fix it; empty if nothing is."""
    found = frozen.difference(present)
    place = frozen.path.relative_to(ROOT)
    broken = [
        *(f"removed:  {name} ({value})" for name, value in sorted(found.removed.items())),
        *(f"changed:  {name}: {old!r} is now {new!r}" for name, (old, new) in sorted(found.changed.items())),
        *(
            f"required: {name} ({value}): existing callers do not pass it"
            for name, value in sorted(found.required.items())
        ),
    ]
    if broken:
        return "\n".join(
            (
                f"This breaks users of earlier versions ({place}):",
                *_shown(broken),
                f"Effect: {frozen.effect}.",
                "Fix: keep the old form next to the new one. If no user can be affected (a wider type, a corrected wrong value, a name that",
                f"the latest release has not promised), edit the line in {place} by hand and give the reason in the commit message.",
            )
        )
    if found.added:
        added = [f"{name} ({value})" for name, value in sorted(found.added.items())]
        return "\n".join(
            (
                f"Nothing is broken, but {place} lacks these additions:",
                *_shown(added),
                f"Fix: run `{ACCEPT}` and commit the list. Later versions then have to keep them.",
            )
        )
    return ""


def _shown(lines: list[str]) -> list[str]:
    rest = len(lines) - _SHOWN_MAX
    return [f"  {line}" for line in lines[:_SHOWN_MAX]] + ([f"  and {rest} more"] if rest > 0 else [])
