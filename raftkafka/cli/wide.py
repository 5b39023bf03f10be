"""The option for details that a terminal gets by default.

Invariant: without the option, a pipe gets no new column, line or field, because scripts read it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

import click


def wide_option[Command: Callable[..., Any]](details: str) -> Callable[[Command], Command]:
    """`wide`: whether the option is given or stdout is a terminal."""
    return click.option(
        "--wide",
        is_flag=True,
        callback=lambda _context, _parameter, is_given: is_given or sys.stdout.isatty(),
        help=f"Show {details} in a pipe too, as on a terminal.",
    )
