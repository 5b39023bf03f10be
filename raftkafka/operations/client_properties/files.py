"""Reads a file of client properties."""

from __future__ import annotations

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.operations.terminal.output import warn


def read_file(path: str | None) -> dict[str, str]:
    """The properties of a file, none without one. Raises ConfigurationError with file and line, or OSError."""
    if path is None:
        return {}
    from raftkafka.operations.client_properties.reading import properties_in

    return properties_in(read_bounded(path, SETTINGS), source=path, warn=warn)
