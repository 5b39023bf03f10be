"""Frozen lists: one fact per line (`name = value`), sorted, so that a diff shows how a commit affects users.

A fact that disappears or changes its value breaks users. A new fact does not, unless existing callers would have to
provide something: the value of such a fact starts with `required`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_SEPARATOR: Final = " = "
_ENDS_OF_OWNERS: Final = (" ", ".", "(", ":")
"""Characters between the name of an owner and the name of its part."""
REQUIRED: Final = "required"

Facts = Mapping[str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """`changed` holds the old and the new value. `required` are new facts that existing callers do not satisfy."""

    removed: Facts
    changed: Mapping[str, tuple[str, str]]
    required: Facts
    added: Facts

    @property
    def broken(self) -> set[str]:
        """The names of the facts that break users."""
        return {*self.removed, *self.changed, *self.required}


def collected(found: Iterable[tuple[str, str]]) -> dict[str, str]:
    """The facts that a reader yields. It may repeat one, but only with the same value."""
    facts: dict[str, str] = {}
    for name, text in found:
        value = " ".join(text.split())
        assert facts.setdefault(name, value) == value, f"{name!r}: {facts[name]!r} and {value!r}"
    return facts


def difference(frozen: Facts, present: Facts) -> Difference:
    new = {name: value for name, value in present.items() if name not in frozen}
    required = {
        name: value
        for name, value in new.items()
        if value.startswith(REQUIRED) and _is_called_today(name, frozen, present)
    }
    return Difference(
        removed={name: value for name, value in frozen.items() if name not in present},
        changed={name: (value, present[name]) for name, value in frozen.items() if present.get(name, value) != value},
        required=required,
        added={name: value for name, value in new.items() if name not in required},
    )


def _is_called_today(name: str, frozen: Facts, present: Facts) -> bool:
    """`rk topic create --partitions` belongs to `rk topic create`: existing scripts do not pass a new option."""
    owners = [name[:at] for at, end in enumerate(name) if end in _ENDS_OF_OWNERS]
    return next((owner in frozen for owner in reversed(owners) if owner in present or owner in frozen), False)


def read(path: Path) -> dict[str, str]:
    """The facts of a list, without comments (`#`). Order does not matter: git merges additions line by line."""
    facts: dict[str, str] = {}
    for line in path.read_text(encoding="utf-8").splitlines() if path.exists() else ():
        if line and not line.startswith("#"):
            name, separator, value = line.partition(_SEPARATOR)
            assert separator, f"{path.name}: {line!r} is not `name = value`"
            assert facts.get(name, value) == value, f"{path.name}: {name!r} has two values; keep the older one"
            facts[name] = value
    return facts


def write(path: Path, head: str, facts: Facts) -> None:
    lines = [f"# {head}", *(f"{name}{_SEPARATOR}{facts[name]}" for name in sorted(facts))]
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")
