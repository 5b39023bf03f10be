"""Treats empty `OTEL_*` variables as unset, as the OpenTelemetry specification requires.

The Python SDK parses an empty value as a number, name or address, and then logs an error or fails. Unit files and
container templates often set empty variables.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

PREFIX: Final = "OTEL_"


@contextmanager
def otel_environment() -> Iterator[None]:
    """Strip whitespace from the `OTEL_*` variables and remove the empty ones; restore them after the block.

    The SDK reads the variables on import and when its objects are created.
    """
    before = {
        name: value
        for name, value in os.environ.items()
        if name.startswith(PREFIX) and (not value or value != value.strip())
    }
    for name, value in before.items():
        if value.strip():
            os.environ[name] = value.strip()
        else:
            del os.environ[name]
    try:
        yield
    finally:
        os.environ.update(before)
