"""`rk-container [--config FILE] [--override KEY=VALUE]... | COMMAND...`: the entry point of the image.

It runs one node from the container's variables, or replaces itself with the command.
"""

from __future__ import annotations

import errno
import gc
import os
import signal
import sys
from typing import Final, NoReturn

from raftkafka import _process_one
from raftkafka.operations.kafka_scripts.server_start import overrides_of
from raftkafka.operations.terminal.ending import complain, guarded, open_standard_streams

_USAGE: Final = (
    "usage: rk-container [--config FILE] [--override KEY=VALUE]...\n       rk-container COMMAND [ARGUMENT]..."
)
_WRONG_USAGE: Final = 2
_NOT_EXECUTABLE: Final = 126
_NOT_FOUND: Final = 127


def run() -> NoReturn:
    # The image starts Python with these signals blocked, so that process 1 loses none.
    _process_one.exit_on(_process_one.STOP_SIGNALS, code=0)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _process_one.STOP_SIGNALS)
    open_standard_streams()
    sys.exit(guarded(lambda: main(sys.argv[1:]), complain))


def main(arguments: list[str]) -> int:
    if arguments and not arguments[0].startswith("-"):
        return _execute(arguments)
    if arguments in (["--help"], ["-h"]):
        print(_USAGE)
        return 0
    has_file = arguments[:1] == ["--config"] and len(arguments) > 1
    overrides = overrides_of(arguments[2:] if has_file else arguments)
    if overrides is None:
        complain(_USAGE)
        return _WRONG_USAGE
    # The imports create almost no garbage, and collections would take a tenth of their time.
    gc.disable()
    from raftkafka.operations.container.start import run_node

    gc.freeze()
    gc.enable()
    return run_node(arguments[1] if has_file else None, overrides)


def _execute(command: list[str]) -> int:
    """Returns only if the command cannot be started, with the exit code of a shell."""
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)  # Python ignores them, and the command would inherit that.
    try:
        try:
            os.execvp(command[0], command)  # noqa: S606
        except OSError as error:
            if error.errno != errno.ENOEXEC:
                raise
            os.execvp("sh", ["sh", *command])  # noqa: S606, S607
    except OSError as error:
        complain(f"rk-container: {command[0]}: {error.strerror}")
        return _NOT_FOUND if isinstance(error, FileNotFoundError) else _NOT_EXECUTABLE
