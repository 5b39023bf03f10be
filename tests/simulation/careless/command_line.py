"""Runs `rk backup restore` itself against a simulated cluster, so that its options, questions and exit code are the real ones."""

from __future__ import annotations

import io
import json
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import Any, NamedTuple
from unittest.mock import patch

from raftkafka.cli.backup import command
from raftkafka.client import Admin
from raftkafka.model.errors import RaftKafkaError


class Ending(NamedTuple):
    """`report` is None unless the command has exited with 0. `text` is its error otherwise."""

    report: dict[str, Any] | None
    text: str = ""


class _AskedError(Exception):
    """The command would now start an event loop of its own for this call."""

    def __init__(self, call: Callable[[Admin], Awaitable[object]]) -> None:
        self.call = call


def _interrupt(_servers: str, _timeout_ms: int, call: Callable[[Admin], Awaitable[object]]) -> None:
    raise _AskedError(call)


@contextmanager
def _captured() -> Iterator[io.TextIOWrapper]:
    output = io.TextIOWrapper(io.BytesIO(), encoding="utf-8")
    with redirect_stdout(output), redirect_stderr(io.StringIO()):
        yield output


def _invoke(arguments: Sequence[str], ask: Callable[..., object]) -> int | None:
    with patch.object(command, "ask", ask):
        return command.restore.main([*arguments, "--json"], prog_name="rk", standalone_mode=False)


async def restore(admin: Admin, arguments: Sequence[str]) -> Ending:
    """The command runs twice: up to its call of the cluster, and then to its end with the result of that call."""
    with _captured() as output:
        try:
            _invoke(arguments, _interrupt)
            raise AssertionError("the command has not asked the cluster")
        except _AskedError as asked:
            call = asked.call
        try:
            result = await call(admin)
            exit_code = _invoke(arguments, lambda *_: result)
        except RaftKafkaError as error:
            return Ending(report=None, text=str(error))
        if exit_code:
            return Ending(report=None, text=f"it exits with {exit_code}")
        output.seek(0)
        return Ending(report=json.loads(output.read())["report"])
