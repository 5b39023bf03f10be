"""Command lines of the tools that Kafka parses with argparse4j, a Java port of `argparse`.

Tools that Kafka parses with jopt-simple use `options` and `entry`.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Sequence
from typing import Final, NoReturn

from raftkafka.operations.kafka_scripts.options import UsageError
from raftkafka.operations.terminal.ending import complain, guarded, open_standard_streams

COMMAND: Final = "command"
"""The attribute that holds the name of the subcommand."""


class Parser(argparse.ArgumentParser):
    """Raises UsageError where `argparse` would end the process with exit code 2."""

    def error(self, message: str) -> NoReturn:
        raise UsageError(f"{message} (see: {self.prog} --help)")


def parser_of(name: str, summary: str, *, version: tuple[str, ...] = ("--version",)) -> Parser:
    """Build a script's parser. `version` holds the option names that Kafka's tool uses for --version."""
    from raftkafka import __version__

    parser = Parser(prog=name, description=summary)
    parser.add_argument(*version, action="version", version=f"raftkafka {__version__}", help="Show the version.")
    return parser


def add_servers(parser: argparse.ArgumentParser, *, short: bool = False) -> None:
    """Add the bootstrap options and --command-config."""
    parser.add_argument(
        *(["--bootstrap-server", "-b"] if short else ["--bootstrap-server"]),
        metavar="HOST:PORT,...",
        help="The brokers to connect to.",
    )
    parser.add_argument(
        *(["--bootstrap-controller", "-C"] if short else ["--bootstrap-controller"]),
        metavar="HOST:PORT,...",
        help="Not supported: every node is a broker and answers --bootstrap-server.",
    )
    parser.add_argument(
        *(["--command-config", "-c"] if short else ["--command-config"]),
        metavar="FILE",
        help="A file of client settings, such as TLS and login.",
    )


def servers_of(arguments: argparse.Namespace) -> str:
    """The value of --bootstrap-server. Raises UsageError."""
    if arguments.bootstrap_controller is not None:
        raise UsageError("--bootstrap-controller is not supported: name a broker with --bootstrap-server")
    if not arguments.bootstrap_server:
        raise UsageError("--bootstrap-server must be specified")
    return str(arguments.bootstrap_server)


def start_parsed(parser: Callable[[], Parser], main: Callable[[argparse.Namespace], int]) -> NoReturn:
    """The entry point of a console script: runs it over `sys.argv` and ends the process with its exit code."""
    open_standard_streams()
    sys.exit(run_parsed(parser(), main, sys.argv[1:]))


def run_parsed(parser: Parser, main: Callable[[argparse.Namespace], int], words: Sequence[str]) -> int:
    """Run one command line; the exit code, 1 for wrong usage as in Kafka."""

    def work() -> int:
        try:
            arguments = parser.parse_args(words)
        except SystemExit as end:  # after --help and --version
            return int(end.code or 0)
        return main(arguments)

    return guarded(work, complain)
