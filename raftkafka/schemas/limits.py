"""What one schema may cost. docs/guides/schema-registry.md states the same figures. Layer 4."""

from __future__ import annotations

from typing import Final

DEPTH_MAX: Final = 2_000
"""Nested calls in a library. A level of nesting in a schema takes 2 to 10 of them."""
IMPORTS_MAX: Final = 1_000
"""The direct and indirect references of a schema."""
SOURCE_MAX_CHARS: Final = 16_000_000
"""The texts of a schema and of all its references."""
RESULT_MAX_BYTES: Final = 32 << 20
CPU_MAX_S: Final = 10.0
"""The processor time of one task, without imports. Load on the machine does not count."""
MEMORY_MAX_BYTES: Final = 1 << 30
"""The address space of one child process."""
QUICK_MAX_S: Final = 0.5
"""After this much processor time, a task makes way for those that wait."""
SILENCE_MAX_S: Final = 120.0
"""The wait for a child that gets no processor time."""
IDLE_MAX_S: Final = 300.0
MESSAGE_MAX_CHARS: Final = 500
