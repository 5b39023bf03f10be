"""The offline feature-level commands of `kafka-storage.sh` and `kafka-features.sh`.

The levels of `metadata.version` come from `model.features` and are not Kafka release numbers. The other features follow it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from typing import Final

from raftkafka import __version__
from raftkafka.model.features import KAFKA_FEATURES, METADATA_VERSION, SUPPORTED
from raftkafka.operations.kafka_scripts.arguments import Parser
from raftkafka.operations.kafka_scripts.options import UsageError

RELEASES: Final = {
    "0.1.0": 1,
    "0.2.0": 4,
    "0.3.0": 8,
    "0.4.0": 13,
    "0.5.0": 14,
    "0.6.0": 17,
    __version__: SUPPORTED.highest,
}
"""The highest feature level of each release."""


def add_commands(add_parser: Callable[..., Parser]) -> None:
    """`version-mapping` and `feature-dependencies`."""
    mapping = add_parser("version-mapping", help="Show the feature levels that a new cluster begins with.")
    mapping.add_argument(
        "--release-version", "-r", metavar="VERSION", help=f"A raftkafka version: {', '.join(RELEASES)}."
    )
    dependencies = add_parser("feature-dependencies", help="Show the dependencies of a feature level.")
    dependencies.add_argument(
        "--feature",
        "-f",
        metavar="FEATURE=LEVEL",
        action="append",
        required=True,
        help=f"Such as {METADATA_VERSION}=1.",
    )


def show_mapping(release: str | None) -> None:
    """Raises UsageError for an unknown release."""
    release = __version__ if release is None else release
    if release not in RELEASES:
        raise UsageError(f"Unknown release.version '{release}'. Supported versions are: {', '.join(RELEASES)}")
    sys.stdout.write(f"{METADATA_VERSION}={RELEASES[release]} ({release})\n")


def show_dependencies(features: Iterable[str]) -> None:
    """Raises UsageError for an unknown feature or level."""
    for name, level in parsed_levels(features).items():
        feature = KAFKA_FEATURES.get(name)
        if feature is None and name != METADATA_VERSION:
            raise UsageError(f"Unknown feature: {name}")
        if level not in (SUPPORTED if feature is None else range(feature.highest + 1)):
            raise UsageError(f"Unknown {name} {level}")
        if feature is not None and level:
            sys.stdout.write(f"{name}={level} requires:\n    {METADATA_VERSION}={feature.since}\n")
        else:
            sys.stdout.write(f"{name}={level} has no dependencies.\n")


def parsed_levels(features: Iterable[str]) -> dict[str, int]:
    """Levels by the names of their features. Raises UsageError."""
    levels: dict[str, int] = {}
    for text in features:
        name, equals, level = text.partition("=")
        if not equals:
            raise UsageError(f"Can't parse feature=level string {text}: equals sign not found.")
        if not level.strip().isdecimal():
            raise UsageError(f"Can't parse feature=level string {text}: unable to parse {level} as a short.")
        if name.strip() in levels:
            raise UsageError(f"Feature {name.strip()} was specified more than once.")
        levels[name.strip()] = int(level)
    return levels
