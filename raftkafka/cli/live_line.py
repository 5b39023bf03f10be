"""A status line that is updated in place. It is shown only on a terminal. Layer 5."""

from __future__ import annotations

import shutil
import sys

from raftkafka.cli.output import say
from raftkafka.cli.terminal import unguarded
from raftkafka.model.escaping import printable


class LiveLine:
    """A status line on stderr. `say` prints a line above it."""

    def __init__(self) -> None:
        self.visible = sys.stderr.isatty()
        self._shown = ""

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
