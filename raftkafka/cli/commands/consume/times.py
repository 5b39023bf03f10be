"""The times that `rk consume` takes."""

from __future__ import annotations

import time
from contextlib import suppress

import click


class Time(click.ParamType):  # type: ignore[type-arg]  # generic only in recent versions of click
    """Converts to milliseconds since the epoch."""

    name = "time"

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> int:
        with suppress(ValueError):
            if 0 <= int(value) < 1 << 63:
                return int(value)
        from raftkafka.operations.text_formats.reset_scope import datetime_ms, duration_ms

        with suppress(click.BadParameter):
            return max(0, round(time.time() * 1000) - duration_ms(value))
        with suppress(click.BadParameter):
            return datetime_ms(value)
        raise click.BadParameter(f"{value!r} is not a time since 1970 like 90m, 2h, 2024-05-31T13:30Z or 1717162200000")
