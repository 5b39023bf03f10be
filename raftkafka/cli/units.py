"""Lets every option of `rk` take a duration or a size where it takes a number of such units.

A command declares a plain range, and states the unit in the option's name (`--wait-ms`) or placeholder (`SECONDS`).
The placeholder KEY=VALUE marks a config, whose key states the unit. Invariant: commands see only plain numbers, and a
range applies to the converted number.
"""

from __future__ import annotations

from typing import Any

import click

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.quantities import Unit, amount, has_unit, plain_value, unit_of, whole_amount


class _WholeAmount(click.IntRange):
    def __init__(self, plain: click.IntRange, unit: Unit) -> None:
        super().__init__(plain.min, plain.max, plain.min_open, plain.max_open)
        self._unit = unit

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            number = whole_amount(value, self._unit) if has_unit(str(value)) else value
        except ValueError as error:
            self.fail(str(error), param, ctx)
        return super().convert(number, param, ctx)


class _Amount(click.FloatRange):
    def __init__(self, plain: click.FloatRange, unit: Unit) -> None:
        super().__init__(plain.min, plain.max, plain.min_open, plain.max_open)
        self._unit = unit

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            number = float(amount(value, self._unit)) if has_unit(str(value)) else value
        except ValueError as error:
            self.fail(str(error), param, ctx)
        return super().convert(number, param, ctx)


class _Config(click.types.StringParamType):
    """KEY=VALUE. The command refuses text of another form."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        key, _, text = value.partition("=")
        try:
            number = plain_value(key.strip(), text.strip())
        except ValueError as error:
            # The exit code is 1, as for any other value that the cluster refuses.
            raise ConfigurationError(str(error)) from None
        return value if number == text.strip() else f"{key}={number}"


def accept_units(command: click.Command) -> None:
    """Replace the types of the parameters that have a unit. A second call changes nothing."""
    for parameter in command.params:
        kind, placeholder = parameter.type, parameter.metavar or ""
        is_range = isinstance(kind, click.IntRange | click.FloatRange)
        unit = (unit_of(max(parameter.opts, key=len)) or unit_of(placeholder)) if is_range else None
        if unit is not None and isinstance(kind, click.IntRange):
            parameter.type = _WholeAmount(kind, unit)
        elif unit is not None and isinstance(kind, click.FloatRange):
            parameter.type = _Amount(kind, unit)
        elif "KEY=VALUE" in placeholder:
            parameter.type = click.Tuple([*kind.types[:-1], _Config()]) if isinstance(kind, click.Tuple) else _Config()
