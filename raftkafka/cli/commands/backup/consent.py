"""Asks on a terminal before a restore brings back users and ACLs.

Invariant: a command without a terminal is never asked. On a terminal, only a plan whose users and ACLs the operator has
accepted is carried out.
"""

from __future__ import annotations

import sys

from raftkafka._input_files import read_typed_line
from raftkafka.model.backup import RETURNING_ACCESS_NOTES, RestoreReport


class Consent:
    """What the operator has accepted so far. With `is_given`, that is everything."""

    def __init__(self, *, is_given: bool) -> None:
        self._is_needed = not is_given and sys.stdin.isatty() and sys.stderr.isatty()
        self._accepted: set[str] = set()

    def lacking(self, plan: RestoreReport) -> list[str]:
        """The plan's notes on users and ACLs that the operator has yet to accept."""
        if not self._is_needed:
            return []
        return [note for note in plan.notes if note.startswith(RETURNING_ACCESS_NOTES) and note not in self._accepted]

    def ask(self, plan: RestoreReport) -> bool:
        """Whether the operator accepts the users and ACLs of a plan that is on the screen."""
        sys.stdout.flush()
        sys.stderr.write("Restore these users and ACLs too? [y/N] ")
        sys.stderr.flush()
        if read_typed_line().strip().lower() not in (b"y", b"yes"):
            return False
        self._accepted.update(self.lacking(plan))
        return True
