"""Output that is cut off is an error, also if Python does not buffer it. A character that the locale lacks is none."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

PROGRAM = """
import resource, sys
from raftkafka.operations.terminal import ending
ending.open_standard_streams()
resource.setrlimit(resource.RLIMIT_FSIZE, (10, 10))
sys.exit(ending.guarded(lambda: {} and 0, ending.complain))
"""


@pytest.mark.long
@pytest.mark.parametrize("write", ["sys.stdout.buffer.write(b'x' * 11)", "sys.stdout.write('x' * 11)"])
def test_a_short_write_fails_the_command(tmp_path, write):
    command = [sys.executable, "-u", "-B", "-c", PROGRAM.format(write)]
    with (tmp_path / "out").open("wb") as file:
        done = subprocess.run(command, stdout=file, stderr=subprocess.PIPE, check=False, timeout=60)
    assert (done.returncode, done.stderr, (tmp_path / "out").read_text()) == (1, b"File too large\n", "x" * 10)


@pytest.mark.long
@pytest.mark.parametrize("options", [[], ["-u"]])
@pytest.mark.parametrize(
    ("work", "code", "out", "said"),
    [
        (r"print('Zo\xeb\udcff')", 0, b"Zo\\xeb\xff\n", b""),
        (r"open('Zo\xeb')", 1, b"", b"is not in ASCII, the encoding of the locale: set LC_ALL=C.UTF-8"),
        (r"'Zo\udcc3\udcab'.encode()", 1, b"", b"is not in ASCII, the encoding of the locale"),
        (r"'Zo\udceb'.encode()", 1, b"", b"is not valid UTF-8"),
    ],
)
def test_an_ascii_locale_gets_escapes_and_is_named_as_the_cause(options, work, code, out, said):
    if sys.platform == "darwin":
        pytest.skip("paths are UTF-8 in every locale")
    program = PROGRAM.replace("resource.setrlimit", "#").replace("{} and 0", f"({work}, 0)[1]")
    ascii_only = {**os.environ, "LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    command = [sys.executable, *options, "-c", program]
    done = subprocess.run(command, env=ascii_only, capture_output=True, check=False, timeout=60)
    assert (done.returncode, done.stdout) == (code, out)
    assert said in done.stderr
