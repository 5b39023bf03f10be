"""A status line that is updated in place. It is shown only on a terminal."""

from __future__ import annotations

import shutil
import sys
import time
from typing import Final

from raftkafka.model.escaping import printable
from raftkafka.operations.terminal.escaping import unguarded
from raftkafka.operations.terminal.output import say

LINE_EVERY_S: Final = 5.0
"""How often progress is printed if stderr is not a terminal."""


class LiveLine:
    """A status line on stderr. `say` prints a line above it."""

    def __init__(self) -> None:
        self.visible = sys.stderr.isatty()
        self._shown = self._printed = ""
        self._printed_s = time.monotonic()

    def report(self, text: str, *, is_first_due: bool = False) -> None:
        """Show progress. Without a terminal, print it from time to time, and with `is_first_due` the first line at once."""
        self.show(text)
        is_due = time.monotonic() - self._printed_s >= LINE_EVERY_S or (is_first_due and not self._printed)
        if not self.visible and text != self._printed and is_due:
            say(text)
            self._printed, self._printed_s = text, time.monotonic()

    def show(self, text: str) -> None:
        if self.visible and text != self._shown:
            columns = shutil.get_terminal_size().columns
            terminal = unguarded(sys.stderr)
            terminal.write(f"\r\x1b[K{printable(text)[: columns - 1]}")
            terminal.flush()
            self._shown = text

    def say(self, text: str) -> None:
        shown = self._shown
        self.show("")
        say(text)
        self.show(shown)

    def close(self) -> None:
        self.show("")
