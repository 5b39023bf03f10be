"""Which compiled modules this process has, for the start line, the metrics and `rk cluster status`. Layer 0."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import NamedTuple

from raftkafka.compiled import modules, obstacle


class Status(NamedTuple):
    """The names of the modules that have loaded, and of the missing ones by reason. A reason includes the remedy."""

    loaded: tuple[str, ...]
    missing: Mapping[str, tuple[str, ...]]

    def __str__(self) -> str:
        """Completes the words "the node runs"."""
        if not self.missing:
            return "with compiled code"
        if not self.loaded:
            return f"without compiled code, and needs much more processor time: {'; '.join(self.missing)}"
        gaps = [f"{', '.join(names)}: {reason}" for reason, names in self.missing.items()]
        return f"without some compiled code, and is slower there: {'; '.join(gaps)}"

    def deserves_warning(self, *, uses_tls: bool) -> bool:
        """Whether a module is missing that this platform can have and the node would use."""
        return any(name not in self.loaded and (uses_tls or name != "io._tls") for name in modules())


@cache
def status() -> Status:
    """Loads every module. The result is kept, because a later installation does not change what a process runs."""
    possible = modules()
    reasons = {name: obstacle(name) if name in possible else "some modules need Linux" for name in modules("linux")}
    missing = {
        reason: tuple([name for name in reasons if reasons[name] == reason]) for reason in reasons.values() if reason
    }
    return Status(tuple([name for name in reasons if reasons[name] is None]), missing)
