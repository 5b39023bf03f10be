"""The program of a sandbox's child process, and its messages.

A request is `[task, arguments]`. An answer is `[0, result]` or `[code, message]`, where the code of a LimitError is None.
A byte other than zero before an answer says that the task is slow.
"""

from __future__ import annotations

import io
import os
import resource
import signal
import struct
import sys
from contextlib import suppress
from importlib import import_module
from typing import Any, Final

import cbor2

from raftkafka.schemas.errors import Code, InvalidSchemaError, LimitError, RegistryError
from raftkafka.schemas.formats import load

DEPTH_MAX: Final = 2_000
"""Nested calls in a library. A level of nesting in a schema takes several."""
MEMORY_MAX_BYTES: Final = 1 << 30
"""The address space of a child."""
RESULT_MAX_BYTES: Final = 32 << 20
MESSAGE_MAX_CHARS: Final = 500
QUICK_MAX_S: Final = 0.5
"""After this much processor time a task is slow."""
HEADER: Final = struct.Struct(">xQf")
"""A zero, the length of the CBOR that follows, and the seconds of processor time that a request may take."""
OUT_OF_MEMORY_STATUS: Final = 12
_WTF_8: Final = 273
"""The tag for text with lone surrogates, which JSON allows and UTF-8 does not."""
_PR_SET_PDEATHSIG: Final = 1


def main() -> None:
    """Limit this process, and answer the requests on standard input until it ends."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    answers = os.fdopen(os.dup(1), "wb")  # What a library prints must not get among the answers.
    sys.setrecursionlimit(DEPTH_MAX)
    for kind, limit in ((resource.RLIMIT_CORE, 0), (resource.RLIMIT_AS, MEMORY_MAX_BYTES)):
        with suppress(ValueError, OSError):  # an inherited lower limit stays, and macOS may refuse
            resource.setrlimit(kind, (limit, limit))
    # Without Linux's prctl, an orphan ends at the end of its input or of its processor time.
    with suppress(ImportError, AttributeError):
        import_module("ctypes").CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    # The interpreter writes a byte to this descriptor for a handled signal, even during a long call of C code.
    os.set_blocking(answers.fileno(), False)
    signal.set_wakeup_fd(answers.fileno())
    os.set_blocking(answers.fileno(), True)
    signal.signal(signal.SIGVTALRM, lambda *_: None)
    # The kernel ends the process at SIGPROF. The parent may have ignored or blocked that signal.
    signal.signal(signal.SIGPROF, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    os.dup2(nowhere, 1)
    os.dup2(nowhere, 2)
    while header := sys.stdin.buffer.read(HEADER.size):
        size, cpu_max_s = HEADER.unpack(header)
        request = sys.stdin.buffer.read(size)
        signal.setitimer(signal.ITIMER_PROF, cpu_max_s)
        signal.setitimer(signal.ITIMER_VIRTUAL, QUICK_MAX_S)
        answer = _answer(request)
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.setitimer(signal.ITIMER_PROF, 0)
        answers.write(HEADER.pack(len(answer), 0) + answer)
        answers.flush()


def _answer(request: bytes) -> bytes:
    """Run one task. Every failure becomes an answer, except a lack of memory, which ends the process."""
    try:
        task, arguments = _decoded(request)
        module, _, function = task.partition(":")
        answer = encoded([0, getattr(load(module), function)(*arguments)])
        if len(answer) <= RESULT_MAX_BYTES:
            return answer
        failure: RegistryError = LimitError(f"its result is larger than {RESULT_MAX_BYTES >> 20} MiB")
    except RegistryError as error:
        failure = error
    except MemoryError:
        os._exit(OUT_OF_MEMORY_STATUS)
    except RecursionError:
        failure = LimitError("it is nested too deeply")
    except BaseException as error:  # noqa: BLE001 - the panic of a library in Rust is no Exception
        failure = InvalidSchemaError(f"{type(error).__name__}: {error}")
    message = str(failure)[:MESSAGE_MAX_CHARS].encode(errors="backslashreplace").decode()
    code = None if isinstance(failure, LimitError) else int(failure.code)
    return encoded([code, message])


def outcome_of(answer: bytearray) -> object:
    """The task's result, or its error."""
    try:
        code, value = _decoded(answer)
    except cbor2.CBORDecodeError:
        return LimitError("its result is nested too deeply")
    if code == 0:
        return value
    if code not in (None, Code.INVALID_SCHEMA):
        return RegistryError(Code(code), value)
    # These errors put the prefix in front of their message again.
    reason = value.removeprefix(str(InvalidSchemaError("")))
    if code is None:
        return LimitError(reason)
    return InvalidSchemaError(reason)


def encoded(value: object) -> bytes:
    def tagged(encoder: cbor2.CBOREncoder, text: str) -> None:
        encoder.encode(cbor2.CBORTag(_WTF_8, text.encode(errors="surrogatepass")))

    try:
        return cbor2.dumps(value)
    except UnicodeEncodeError:
        return cbor2.dumps(value, encoders={str: tagged})


def _decoded(body: bytes | bytearray) -> Any:
    return cbor2.load(
        _Body(body), max_depth=DEPTH_MAX, tag_hook=lambda tag, _: tag.value.decode(errors="surrogatepass")
    )


class _Body(io.BytesIO):
    def read(self, size: int | None = -1, /) -> bytes:
        """Python code lets the event loop's thread take the GIL while a long message is decoded."""
        return super().read(size)
