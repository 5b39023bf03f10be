"""What one schema may cost. docs/guides/schema-registry.md states the same figures. Layer 4."""

from __future__ import annotations

from typing import Final

DEPTH_MAX: Final = 2_000
"""Nested calls in a library. A level of nesting in a schema takes 2 to 10 of them."""
IMPORTS_MAX: Final = 1_000
"""The direct and indirect references of a schema."""
SOURCE_MAX_BYTES: Final = 16 << 20
"""The texts of a schema and of all its references."""
RESULT_MAX_BYTES: Final = 32 << 20
CPU_MAX_S: Final = 10.0
"""The processor time of one task, without imports. Load on the machine does not count."""
MEMORY_MAX_BYTES: Final = 1 << 30
"""The address space of one child process."""
