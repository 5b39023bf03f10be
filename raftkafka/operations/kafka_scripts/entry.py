"""Code shared by the scripts: start-up, --help, --version, --zookeeper and one-line errors.

Exit codes match Kafka's tools: 0 for success, 1 for any failure including wrong usage, 130 after Ctrl-C.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Final, NoReturn

from raftkafka.operations.kafka_scripts.options import Option, Parsed, Tool, UsageError, help_text, parse
from raftkafka.operations.terminal.ending import complain, guarded, open_standard_streams
from raftkafka.operations.terminal.output import warn

LOG_FORMAT: Final = "[%(asctime)s] %(levelname)s %(message)s (%(name)s)"
"""As Kafka's tools-log4j.properties."""

_SHARED: Final = (Option("help", "Show this help."), Option("version", "Show the version."))
ZOOKEEPER: Final = Option("zookeeper", "Not supported: use --bootstrap-server.", "hosts")
BOOTSTRAP_SERVER: Final = Option("bootstrap-server", "Broker addresses, separated by commas (required).", "host:port")
COMMAND_CONFIG: Final = Option("command-config", "A file of client settings, such as TLS and login.", "config file")


def tool(name: str, summary: str, *options: Option, takes_zookeeper: bool = False) -> Tool:
    return Tool(name=name, summary=summary, options=(*options, *_SHARED), takes_zookeeper=takes_zookeeper)


def start(tool: Tool, main: Callable[[Parsed], int]) -> NoReturn:
    """The entry point of a console script: runs it over `sys.argv` and ends the process with its exit code."""
    open_standard_streams()
    sys.exit(run_tool(tool, main, sys.argv[1:]))


def run_tool(tool: Tool, main: Callable[[Parsed], int], arguments: Sequence[str]) -> int:
    """Run one command line; the exit code."""

    def work() -> int:
        if not arguments:
            sys.stderr.write(help_text(tool))
            return 1
        try:
            parsed = parse(tool, arguments)
            if parsed.has("help"):
                sys.stdout.write(help_text(tool))
                return 0
            if parsed.has("version"):
                from raftkafka import __version__

                sys.stdout.write(f"raftkafka {__version__}\n")
                return 0
            for word in parsed.others:
                warn(f"'{word}' is not an option and is ignored")
            if not tool.takes_zookeeper:
                refuse_zookeeper(parsed)
            return main(parsed)
        except UsageError as error:
            sys.stderr.write(f"{error} (see: {tool.name} --help)\n")
            return 1

    return guarded(work, complain)


def refuse_zookeeper(parsed: Parsed) -> None:
    """Reject --zookeeper with a UsageError that suggests the replacement."""
    if parsed.has("zookeeper"):
        raise UsageError(f"{parsed.tool.name} does not take --zookeeper here: {instead_of_zookeeper(parsed)}")


def instead_of_zookeeper(parsed: Parsed) -> str:
    """The hint that tells the user what to pass instead of --zookeeper."""
    hosts = parsed.many("zookeeper")[-1].partition("/")[0].replace(" ", "")
    servers = ",".join(f"{_host_of(host)}:9092" for host in hosts.split(",") if host) or "localhost:9092"
    return f"write --bootstrap-server {servers} in place of --zookeeper {hosts}"


def _host_of(address: str) -> str:
    """`address` without its port, which may be missing."""
    host, colon, port = address.rpartition(":")
    return host if colon and port.isdecimal() else address


def run_async[Result](main: Coroutine[Any, Any, Result], *, until_reader_leaves: bool = False) -> Result:
    """Run the coroutine on uvloop. Client warnings go to stderr in Kafka's log format."""
    from raftkafka.operations.terminal.session import run

    return run(main, log_format=LOG_FORMAT, until_reader_leaves=until_reader_leaves)
