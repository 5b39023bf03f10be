"""Lets a test change state at the yield points of a call."""

from __future__ import annotations

from contextlib import contextmanager
from unittest.mock import patch

from raftkafka.model.slices import PAUSE, unpaused


@contextmanager
def at_first_pause(action):
    """Run `action` once, at the first yield point in the block. Even short loops have yield points there."""
    waiting = [action]

    def pause() -> None:
        if waiting:
            with unpaused():
                waiting.pop()()

    token = PAUSE.set(pause)
    try:
        with patch("raftkafka.model.slices.FEW_ROWS", 0):
            yield
    finally:
        PAUSE.reset(token)
    assert not waiting, "the block has no yield point"
