"""Lets a signal stop one of our programs that runs as process 1 of a container, even while it loads its modules.

The kernel discards a signal to process 1 unless the process handles it. The package calls `protect` before any other
import. A running node replaces these handlers with those for a clean stop.
"""

import os
import signal
import sys

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)

_SERVERS = (
    ["rk", "broker"],
    ["rk", "up"],
    ["rk", "pod", "start"],
    ["rk-container"],
    ["kafka-server-start.sh"],
    ["raftkafka.node"],
)


def protect() -> None:
    """Does nothing in any other process, and in a user's program that imports the package."""
    if os.getpid() != 1 or not sys.argv:
        return
    # While Python looks for the module of its option -m, only the original arguments have that module's name.
    program = sys.orig_argv[-len(sys.argv)] if sys.argv[0] == "-m" else os.path.basename(sys.argv[0])
    words = [program, *sys.argv[1:]]
    if any(words[: len(each)] == each for each in _SERVERS):
        exit_on(STOP_SIGNALS, code=0)
    elif program == "rk" or (program.startswith("kafka-") and "." not in program.removesuffix(".sh")):
        exit_on((signal.SIGTERM,), code=128 + signal.SIGTERM)


def exit_on(numbers: tuple[int, ...], *, code: int) -> None:
    """Exit at once, as any other process would. An exception could be swallowed by the code that it interrupts."""
    for number in numbers:
        signal.signal(number, lambda *_: os._exit(code))
