"""Selects the compiled fast path if the extension was built, otherwise the Python one. Layer 3."""

from __future__ import annotations

from typing import Final

from raftkafka.compiled import load

IS_COMPILED: Final = load("values._fast")
if IS_COMPILED:
    from raftkafka.compiled.values._fast import Appender, Filling, Room, Sticky, murmur2
else:
    from raftkafka.client.producer.appending import Appender, Filling, Room, Sticky, murmur2


__all__ = ["IS_COMPILED", "Appender", "Filling", "Room", "Sticky", "murmur2"]
