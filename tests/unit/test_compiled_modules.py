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
    "broker.partitions._rows": ("rows", "FASTEST"),
    "client.producer._fast": ("compiled", "IS_COMPILED"),
    "listeners._frames": ("plain_frames", "_IS_COMPILED"),
    "model._frozen": ("frozen", "IS_COMPILED"),
    "record._codec": ("compiled", "IS_COMPILED"),
    "record._packed": ("packed", "IS_COMPILED"),
    "record._sift": ("sifting", "IS_COMPILED"),
    "storage._appending": ("kernels", "FASTEST"),
    "storage._rolling": ("rolling", "IS_COMPILED"),
    "storage._runs": ("runs", "IS_COMPILED"),
    "wire.kafka._produce": ("produce_frames", "FASTEST"),
}
ALL = PORTABLE | {
    "adapters._receiver": ("receiver", "RECEIVER"),
    "adapters._sender": ("sender", "SENDER"),
    "adapters._syncs": ("sync_threads", "IS_COMPILED"),
    "adapters._tls": ("tls_stream", "IS_COMPILED"),
    "adapters._verifier": ("run_reading", "_HAS_VERIFIER"),
    "adapters._workers": ("workers", "IS_COMPILED"),
    "listeners._direct": ("direct_sockets", "IS_COMPILED"),
}


def exposes_openssl_3():
    library = ctypes.CDLL(getattr(import_module("_ssl"), "__file__", None))
    return ssl.OPENSSL_VERSION.startswith("OpenSSL 3.") and hasattr(library, "OpenSSL_version")


def test_every_c_file_is_listed():
    assert {".".join(each.relative_to(PACKAGE).with_suffix("").parts) for each in PACKAGE.rglob("*.c")} == set(ALL)


@pytest.mark.skipif(not CAN_COMPILE, reason="needs a C compiler: apt install gcc python3-dev")
@pytest.mark.parametrize("name", ALL if sys.platform == "linux" else PORTABLE)
def test_a_c_module_is_used_wherever_it_can_be_built(name):
    is_expected = suits_compiled() and (name != "adapters._tls" or exposes_openssl_3())
    if is_expected:
        import_module(f"raftkafka.{name}")  # its error says why
    beside, attribute = ALL[name]
    user = import_module(f"raftkafka.{name.rpartition('.')[0]}.{beside}")
    is_used = getattr(user, attribute) not in (False, None, getattr(user, "IN_PYTHON", None))
    assert is_used is is_expected
