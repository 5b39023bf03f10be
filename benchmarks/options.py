"""The options that the benchmarks share. Each has one name, one check and one meaning."""

from __future__ import annotations

import argparse
import re
import sys
import tempfile
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Protocol

from benchmarks.warming import TIME_MAX_S


class _Named(Protocol):
    @property
    def name(self) -> str: ...


def positive_int(text: str) -> int:
    if (value := int(text)) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return value


def positive_float(text: str) -> float:
    if not (value := float(text)) > 0:
        raise argparse.ArgumentTypeError("must be above 0")
    return value


def directory(text: str) -> Path:
    if not (path := Path(text).absolute()).is_dir():
        raise argparse.ArgumentTypeError(f"{text} is not a directory")
    return path


class Options(argparse.ArgumentParser):
    """The parser of one benchmark. It has `--directory`, and the benchmark adds the shared options that apply to it."""

    def __init__(self, name: str, description: str | None) -> None:
        super().__init__(prog=f"python -m benchmarks {name}", description=description)
        self.add_argument("--directory", type=directory, help="where the nodes keep their files; avoid tmpfs")

    def add_runs(self, default: int, *aliases: str) -> None:
        says = f"how often each measurement is made (default: {default})"
        self.add_argument("--runs", "--turns", *aliases, type=positive_int, default=default, metavar="N", help=says)

    def add_seconds(self, default: float, of: str, *aliases: str) -> None:
        self.add_argument(
            "--seconds", *aliases, type=positive_float, default=default, help=f"of {of} (default: {default:g})"
        )

    def add_scale(self) -> None:
        says = "multiplies sizes, counts and durations; 0.1 gives a quick look"
        self.add_argument("--scale", type=positive_float, default=1.0, help=says)

    def add_warm_up(self) -> None:
        says = f"the longest warm-up of a JVM for each workload (default: {TIME_MAX_S:g})"
        self.add_argument("--warm-up", type=float, default=TIME_MAX_S, metavar="SECONDS", help=says)

    def add_kafka_syncs(self) -> None:
        says = "Apache Kafka also syncs each write before it acknowledges (log.flush.interval.messages=1)"
        self.add_argument("--kafka-syncs", action="store_true", help=says)

    def add_only(self, parts: Collection[str], on_demand: Collection[str] = ()) -> None:
        """The parts in `on_demand` run only if they are named."""
        usual = [each for each in parts if each not in on_demand]
        self.add_argument("--only", nargs="+", choices=parts, default=usual, metavar="PART", help=", ".join(parts))

    def add_rows(self) -> None:
        says = "run the rows whose names match"
        self.add_argument("--rows", nargs="+", default=[""], type=re.compile, metavar="REGEX", help=says)
        self.add_argument("--list", action="store_true", help="print the names of the rows")

    def chosen_rows[Row: _Named](self, given: argparse.Namespace, rows: Sequence[Row]) -> list[Row]:
        """The rows that `--rows` selects. With `--list`, the program prints their names and ends."""
        chosen = [row for row in rows if any(re.search(pattern, row.name) for pattern in given.rows)]
        if not chosen:
            self.error("no row has such a name; see --list")
        if given.list:
            print("\n".join(row.name for row in chosen))
            sys.exit(0)
        return chosen

    def read(self, arguments: Sequence[str] | None) -> argparse.Namespace:
        """Parse the arguments, by default the program's. Temporary directories are then made in `--directory`."""
        given = self.parse_args(arguments)
        if given.directory is not None:
            tempfile.tempdir = str(given.directory)
        return given
