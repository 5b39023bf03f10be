"""The C modules are optional, so a failed build or import would only make their tests skip. These tests fail instead."""

import ctypes
import shutil
import ssl
import sys
import sysconfig
from importlib import import_module
from pathlib import Path

import pytest

import raftkafka
from raftkafka.model.interpreter import suits_compiled

PACKAGE = Path(raftkafka.__file__).parent
CAN_COMPILE = shutil.which("cc") is not None and Path(sysconfig.get_path("include"), "Python.h").exists()

# For each C module, the Python module beside it that chooses it, and the attribute that holds the choice.
PORTABLE = {
    "compiled.append._rows": ("rows", "FASTEST"),
    "compiled.values._fast": ("compiled", "IS_COMPILED"),
    "compiled.append._frames": ("plain_frames", "_IS_COMPILED"),
    "compiled.values._frozen": ("frozen", "IS_COMPILED"),
    "compiled.records._codec": ("compiled", "IS_COMPILED"),
    "compiled.records._packed": ("packed", "IS_COMPILED"),
    "compiled.records._sift": ("sifting", "IS_COMPILED"),
    "compiled.append._appending": ("kernels", "FASTEST"),
    "compiled.append._rolling": ("rolling", "IS_COMPILED"),
    "compiled.io._runs": ("runs", "IS_COMPILED"),
    "compiled.append._produce": ("produce_frames", "FASTEST"),
}
ALL = PORTABLE | {
    "compiled.io._receiver": ("receiver", "RECEIVER"),
    "compiled.io._sender": ("sender", "SENDER"),
    "compiled.io._syncs": ("sync_threads", "IS_COMPILED"),
    "compiled.io._tls": ("tls_stream", "IS_COMPILED"),
    "compiled.io._verifier": ("run_reading", "_HAS_VERIFIER"),
    "compiled.io._workers": ("workers", "IS_COMPILED"),
    "compiled.append._direct": ("direct_sockets", "IS_COMPILED"),
}


def exposes_openssl_3():
    library = ctypes.CDLL(getattr(import_module("_ssl"), "__file__", None))
    return ssl.OPENSSL_VERSION.startswith("OpenSSL 3.") and hasattr(library, "OpenSSL_version")


def test_every_c_file_is_listed():
    assert {".".join(each.relative_to(PACKAGE).with_suffix("").parts) for each in PACKAGE.rglob("*.c")} == set(ALL)


@pytest.mark.skipif(not CAN_COMPILE, reason="needs a C compiler: apt install gcc python3-dev")
@pytest.mark.parametrize("name", ALL if sys.platform == "linux" else PORTABLE)
def test_a_c_module_is_used_wherever_it_can_be_built(name):
    is_expected = suits_compiled() and (name != "compiled.io._tls" or exposes_openssl_3())
    if is_expected:
        import_module(f"raftkafka.{name}")  # its error says why
    beside, attribute = ALL[name]
    user = import_module(f"raftkafka.{name.rpartition('.')[0]}.{beside}")
    is_used = getattr(user, attribute) not in (False, None, getattr(user, "IN_PYTHON", None))
    assert is_used is is_expected
