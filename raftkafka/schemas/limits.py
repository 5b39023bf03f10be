"""The limits of a schema with its references. `sandbox` and `worker` state those of time and memory."""

from typing import Final

IMPORTS_MAX: Final = 2_000
"""Direct and indirect references."""
SOURCE_MAX_CHARS: Final = 16_000_000
