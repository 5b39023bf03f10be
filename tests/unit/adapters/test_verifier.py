"""Cached runs are verified through mappings, which hide no damage, do not last, and leave the program's signals alone."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.storage.read.runs import DAMAGED, rules_of, sound_run_in_python
from tests.clusters import eventually
from tests.example_counts import examples
from tests.unit.storage.test_runs import EPOCHS, batch, logs

_verifier = pytest.importorskip("raftkafka.compiled.io._verifier")

WINDOW_BYTES, WINDOWS_MAX = 2 << 20, 128
LARGE = batch(0, 1, 200_000)
RULES = rules_of(0, 1, 0, EPOCHS)
SOUND = (len(LARGE), 0, 1, 61)

PROGRAM = """
import faulthandler, os, signal, sys, threading, time
from raftkafka.compiled.io import _verifier

path, rules = sys.argv[1], bytes.fromhex(sys.argv[2])
file, size = os.open(path, os.O_RDWR), os.path.getsize(path)

def is_sound():
    [outcome] = _verifier.read_cached(((file, 0, size, rules, False),))
    return isinstance(outcome, tuple) and outcome[0][0] == size

def is_mapped():
    with open("/proc/self/maps") as maps:
        return path in maps.read()

def map_it():
    while not (is_sound() and is_mapped()):
        pass
"""


def read(file, position=0):
    [outcome] = _verifier.read_cached(((file.fileno(), position, len(LARGE), RULES, False),))
    return outcome if isinstance(outcome, OSError) else outcome[0]


def windows_of(file):
    return Path("/proc/self/maps").read_text().count(file.name)


@pytest.fixture
def log(tmp_path):
    with (tmp_path / "log").open("w+b", buffering=0) as file:
        file.write(LARGE)
        yield file


def run_program(log, text):
    command = [sys.executable, "-c", PROGRAM + text, log.name, RULES.hex()]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, cwd=Path(log.name).parent)


@pytest.mark.long
@settings(max_examples=examples(1000), deadline=None)
@given(logs(), st.integers(0, 1500) | st.integers(0, 300_000))
def test_the_twins_agree_wherever_a_window_ends(drawn, before_end):
    content, size, rules = drawn
    with tempfile.TemporaryFile(buffering=0) as file:
        # The limit may reach past the last batch. That makes short logs long enough to be mapped.
        content = content[:size] if size >= 128 << 10 else content.ljust(128 << 10, b"\0")
        os.pwrite(file.fileno(), content, WINDOW_BYTES - before_end)
        [outcome] = _verifier.read_cached(((file.fileno(), WINDOW_BYTES - before_end, len(content), rules, False),))
    assert outcome == (sound_run_in_python(content, rules), None)


def test_a_byte_that_changes_between_two_reads_is_found(log):
    assert read(log) == SOUND
    os.pwrite(log.fileno(), bytes([LARGE[150_000] ^ 1]), 150_000)
    assert read(log) == (0, 0, 0, DAMAGED)


def test_zeros_after_the_end_of_a_file_do_not_complete_a_batch(log):
    whole = next(each for size in range(200_000, 210_000) if (each := batch(0, 1, size))[-1] == 0)
    os.pwrite(log.fileno(), whole[:-1], 0)
    [outcome] = _verifier.read_cached(((log.fileno(), 0, len(whole), RULES, False),))
    assert isinstance(outcome, BlockingIOError)


def test_a_read_that_needs_the_device_is_refused(log):
    log.truncate(2 * WINDOW_BYTES)  # the pages of a hole are not cached
    outcome = read(log, WINDOW_BYTES)
    assert isinstance(outcome, BlockingIOError) or outcome == (0, 0, 0, DAMAGED)  # some file systems fill it at once
    assert isinstance(_verifier.read_cached(((-1, 0, len(LARGE), RULES, False),))[0], BlockingIOError)


@pytest.mark.long
async def test_windows_are_limited_and_do_not_last(log):
    positions, most = range(0, (WINDOWS_MAX + 20) * WINDOW_BYTES, WINDOW_BYTES), 0
    for position in positions:
        os.pwrite(log.fileno(), LARGE, position)
    for position in positions:
        assert read(log, position) == SOUND
        most = max(most, windows_of(log))
    assert 0 < most <= WINDOWS_MAX

    async def is_unmapped():
        return not windows_of(log)

    await eventually(is_unmapped, "the windows are unmapped")


@pytest.mark.long
@pytest.mark.parametrize(
    "setup", ["", "faulthandler.enable()", "signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGBUS])"]
)
def test_a_truncation_during_a_read_does_not_end_the_process(log, setup):
    text = f"""{setup}
content = os.pread(file, size, 0)

def shrink_and_grow():
    for _ in range(1500):
        os.ftruncate(file, 0)
        os.pwrite(file, content, 0)

thread = threading.Thread(target=shrink_and_grow)
thread.start()
while thread.is_alive():
    is_sound()
map_it()
"""
    ended = run_program(log, text)
    assert (ended.returncode, ended.stderr) == (0, "")


@pytest.mark.long
@pytest.mark.parametrize("setup", ["", "faulthandler.enable()"])
def test_a_fault_of_the_program_still_ends_it(log, setup):
    text = f"""{setup}
import mmap, resource, tempfile
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
own = tempfile.TemporaryFile()
own.truncate(4096)
mapping = mmap.mmap(own.fileno(), 4096)
own.truncate(0)
map_it()
mapping[0]
"""
    ended = run_program(log, text)
    assert (ended.returncode, "Bus error" in ended.stderr) == (-signal.SIGBUS, bool(setup))


@pytest.mark.long
def test_the_handlers_of_the_program_get_their_signals_and_a_child_has_no_windows(log):
    text = """
signal.signal(signal.SIGBUS, lambda *_: print("earlier", flush=True))
map_it()
signal.raise_signal(signal.SIGBUS)
if not os.fork():
    print(is_mapped(), is_sound(), flush=True)
    os._exit(0)
os.wait()
map_it()
faulthandler.enable()
while is_mapped():
    assert is_sound()
faulthandler.disable()
map_it()
signal.raise_signal(signal.SIGBUS)
"""
    ended = run_program(log, text)
    assert (ended.returncode, ended.stdout.split()) == (0, ["earlier", "False", "True", "earlier"])
