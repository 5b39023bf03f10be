"""The program of a sandbox's child process. It limits itself, and then answers one task after another. Layer 4.

An answer is `[0, result]`, or `[code, message]` for an error. The code of a LimitError is None.
"""

from __future__ import annotations

import os
import resource
import signal
import sys
from contextlib import suppress
from typing import Final

from raftkafka.schemas.errors import InvalidSchemaError, LimitError, RegistryError
from raftkafka.schemas.formats import load
from raftkafka.schemas.frames import HEADER, framed, unframed
from raftkafka.schemas.limits import DEPTH_MAX, MEMORY_MAX_BYTES, RESULT_MAX_BYTES

_QUICK_S: Final = 0.25
"""After this much processor time a task counts as slow."""
_MESSAGE_MAX_CHARS: Final = 500
_PR_SET_PDEATHSIG: Final = 1


def main(cpu_max_s: float) -> None:
    requests, answers = sys.stdin.buffer, os.fdopen(os.dup(1), "wb")
    _restrict()
    # The interpreter writes a byte to this descriptor for each handled signal, even during a long call of C code.
    os.set_blocking(answers.fileno(), False)
    signal.set_wakeup_fd(answers.fileno())
    os.set_blocking(answers.fileno(), True)
    signal.signal(signal.SIGVTALRM, lambda *_: None)
    # The kernel ends the process at SIGPROF. The parent may have ignored or blocked that signal.
    signal.signal(signal.SIGPROF, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    for descriptor in (1, 2):
        os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)
    while header := requests.read(HEADER.size):
        request = requests.read(*HEADER.unpack(header))
        signal.setitimer(signal.ITIMER_PROF, cpu_max_s)
        signal.setitimer(signal.ITIMER_VIRTUAL, _QUICK_S)
        answer = _answer(request)
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.setitimer(signal.ITIMER_PROF, 0)
        answers.write(answer)
        answers.flush()


def _restrict() -> None:
    sys.setrecursionlimit(DEPTH_MAX)
    for kind, limit in ((resource.RLIMIT_CORE, 0), (resource.RLIMIT_AS, MEMORY_MAX_BYTES)):
        # An inherited lower limit stays, and macOS refuses to limit the address space.
        with suppress(ValueError, OSError):
            resource.setrlimit(kind, (limit, limit))
    # Elsewhere an orphan ends at the end of its input, or of its processor time.
    if sys.platform == "linux":
        with suppress(ImportError, OSError):
            import ctypes  # noqa: PLC0415 - some builds of Python lack it

            ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


def _answer(request: bytes) -> bytes:
    failure: RegistryError
    try:
        task, arguments = unframed(request)
        module, _, function = task.partition(":")
        answer = framed([0, getattr(load(module), function)(*arguments)])
        if len(answer) <= RESULT_MAX_BYTES:
            return answer
        failure = LimitError(f"its result is larger than {RESULT_MAX_BYTES >> 20} MiB")
    except RegistryError as error:
        failure = error
    except MemoryError:
        failure = LimitError(f"it needs more than {MEMORY_MAX_BYTES >> 20} MiB of memory")
    except RecursionError:
        failure = LimitError("it is nested too deeply")
    except BaseException as error:  # noqa: BLE001 - the panic of a library in Rust is no Exception
        failure = InvalidSchemaError(f"{type(error).__name__}: {error}")
    message = str(failure)[:_MESSAGE_MAX_CHARS].encode(errors="backslashreplace").decode()
    return framed([None if isinstance(failure, LimitError) else int(failure.code), message])
