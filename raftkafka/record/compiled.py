"""Whether the C functions for records are available."""

from typing import Final

from raftkafka.compiled import load

IS_COMPILED: Final = load("records._codec")
