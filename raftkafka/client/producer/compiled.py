"""Selects the compiled fast path if the extension was built, otherwise the Python one. Layer 3."""

from __future__ import annotations

from typing import Final

from raftkafka.model.interpreter import require_suitable

try:
    require_suitable()
    from raftkafka.compiled.values._fast import Appender, Filling, Room, Sticky

    IS_COMPILED: Final = True
except ImportError:  # the extension was not built for this interpreter
    from raftkafka.client.producer.appending import Appender, Filling, Room, Sticky

    IS_COMPILED: Final = False  # type: ignore[misc]

__all__ = ["IS_COMPILED", "Appender", "Filling", "Room", "Sticky"]
