"""The program of a process that runs the jobs of `rk worker`, one at a time, in its main thread.

Invariant: a job is reported as done only after the records that it has sent are acknowledged.
"""

from __future__ import annotations

import asyncio
import os
import resource
import socket
import sys
from contextvars import copy_context
from typing import Final

import uvloop

from raftkafka.cli.commands.worker.function import load
from raftkafka.cli.commands.worker.log_setup import set_up_logging
from raftkafka.cli.commands.worker.outcomes import LENGTH, Outcome, Raised, described, framed, record_in
from raftkafka.client.handlers import complete
from raftkafka.client.outputs import Outputs
from raftkafka.client.retry_later import RetryLater, verdict_in
from raftkafka.client.share.verdicts import Handler
from raftkafka.client.share.workers import confirm_outputs, new_outputs
from raftkafka.client.types import ShareRecord
from raftkafka.operations.cluster_variables import VARIABLES

_PEAK_UNIT_BYTES: Final = 1 if sys.platform == "darwin" else 1024


def main(function: str, descriptor: int) -> None:
    os.set_inheritable(descriptor, False)
    # A process that a job forks must not keep the socket open, or the worker would miss the end of this one.
    os.register_at_fork(after_in_child=lambda: os.dup2(0, descriptor, inheritable=False))
    with (
        socket.socket(fileno=descriptor) as link,
        link.makefile("rb") as requests,
        asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner,
    ):
        cluster = {name: os.environ[name] for name in VARIABLES}
        handler = load(function)
        os.environ.update(cluster)  # the module may have loaded its own
        set_up_logging()
        raised: Raised | None = None
        while True:
            sys.stdout.flush()
            peak_bytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * _PEAK_UNIT_BYTES
            link.sendall(framed(Outcome(raised, peak_bytes)))  # the first one says that the process is ready
            if not (length := requests.read(LENGTH.size)):
                return
            record = record_in(requests.read(*LENGTH.unpack(length)))
            raised = copy_context().run(_run, handler, record, runner)


def _run(handler: Handler, record: ShareRecord, runner: asyncio.Runner) -> Raised | None:
    outputs = new_outputs()
    outputs.begin_work()
    try:
        try:
            if (result := handler(record)) is not None:
                runner.run(complete(result), context=copy_context())
        except (RetryLater, ExceptionGroup) as error:
            if isinstance(verdict_in(error), RetryLater):
                _confirm(outputs, runner)
            raise
        _confirm(outputs, runner)
    except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001 - the worker raises it
        return described(error)
    finally:
        outputs.close()
    return None


def _confirm(outputs: Outputs, runner: asyncio.Runner) -> None:
    if outputs.has_any:
        runner.run(confirm_outputs(outputs))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
