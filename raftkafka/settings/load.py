"""From a `server.properties` to `Settings`: the only reader of that file.

A node never starts on a guess: an unknown key, a malformed value or a contradiction is a `ConfigurationError` that
names file and line. Kafka only warns of unknown keys; here a typing error must not silently leave a default in force.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.escaping import shell_command
from raftkafka.model.frozen import frozen
from raftkafka.settings.files.findings import Finding, Level
from raftkafka.settings.files.reading import NO_CHECKS, Checks, Reading
from raftkafka.settings.files.recognition import is_known, nearest
from raftkafka.settings.files.surroundings import NOTHING, Surroundings
from raftkafka.settings.values import Settings

__all__ = ["Loaded", "UnusableSettingsError", "is_known", "load", "nearest"]


@frozen
class Loaded:
    """Valid settings, and `notes` for the log: one line each, with file and line."""

    settings: Settings
    notes: tuple[str, ...]


class UnusableSettingsError(ConfigurationError):
    """A file with errors. The message is one line and names the first; `errors` are all of them."""

    def __init__(self, errors: Sequence[Finding]) -> None:
        first, *others = errors
        more = f" ({len(others)} more: {shell_command('rk lint', first.file)} lists them)" if others else ""
        super().__init__(f"{first.sentence}{more}")
        self.errors = tuple(errors)


def load(
    content: str | bytes,
    *,
    source: str,
    overrides: Mapping[str, str] = MappingProxyType({}),
    surroundings: Surroundings = NOTHING,
    checks: Checks = NO_CHECKS,
) -> Loaded:
    """Settings of a `server.properties`; `source` is its name in messages. An empty file gives a one-node cluster on loopback.

    `overrides` replace what the file says for their keys, as kafka-server-start's `--override`. `surroundings` supply
    the values of config providers and the JAAS file.

    Raises:
        UnusableSettingsError: "server.properties:12: ..." in one line.
    """
    reading = Reading(content, source=source, overrides=overrides, surroundings=surroundings, checks=checks)
    errors = [each for each in reading.findings if each.level is Level.ERROR]
    if errors:
        raise UnusableSettingsError(errors)
    return Loaded(settings=reading.settings, notes=tuple([each.sentence for each in reading.findings]))
