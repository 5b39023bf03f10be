"""Gives the clients of a command the options of its --command-config file or its profile."""

from __future__ import annotations

from typing import Any, Final

import click

from raftkafka.cli.client_tuning import tuning
from raftkafka.operations.client_properties.security import options_of

COMMAND_CONFIG: Final = "raftkafka.command_config"
"""Where the context of a command keeps the properties of its --command-config file."""
_OPTIONS: Final = "raftkafka.security_options"
_TUNING: Final = "raftkafka.tuning"


def client_options() -> dict[str, Any]:
    """The security options from the current command's --command-config file."""
    context = click.get_current_context(silent=True)
    if context is None or not context.meta.get(COMMAND_CONFIG):
        return {}
    if _OPTIONS not in context.meta:
        context.meta[_OPTIONS] = options_of(context.meta[COMMAND_CONFIG])
        context.meta[_TUNING] = tuning(context.meta[COMMAND_CONFIG], context)
    return {**context.meta[_OPTIONS]}


def tuned(**defaults: Any) -> dict[str, Any]:
    """The arguments for the client of `rk produce` or `rk consume`: `defaults`, with all that the file sets for it."""
    security = client_options()
    return {**defaults, **click.get_current_context().meta.get(_TUNING, {}), **security}
