"""Users' text never passes for a log record."""

from __future__ import annotations

import logging
import os
import subprocess
import sys

import pytest

from raftkafka.adapters.system.log_format import EscapingFormatter

NAME = "a\nFORGED\r\x1b[2J\x85\u2028\u202e"
ESCAPED = r"a\nFORGED\r\x1b[2J\x85\u2028\u202e"


def test_causes_notes_and_groups_are_escaped():
    error = ExceptionGroup(NAME, [ValueError(NAME)])
    error.__cause__ = OSError(NAME)
    error.__cause__.add_note(NAME)
    record = logging.makeLogRecord({"msg": "of %s", "args": (NAME,), "exc_info": (type(error), error, None)})
    logging.Formatter().format(record)  # caches the unescaped traceback
    message, heading, *rest = EscapingFormatter().format(record).split("\n")
    assert (message, heading) == (f"of {ESCAPED}", f"OSError: {ESCAPED}")
    assert any("ValueError" in each for each in rest)
    assert all(each.startswith("  ") and each.isprintable() for each in rest)


@pytest.mark.long
def test_a_node_escapes_every_logger_and_uncaught_exceptions():
    program = f"""
import logging, threading
from raftkafka.node.main import configure_logging
def fail():
    raise ValueError(name)
name = {NAME!a}
configure_logging()
logging.getLogger("asyncio").error(name)
thread = threading.Thread(target=fail)
thread.start()
thread.join()
fail()
"""
    environment = os.environ | {"JOURNAL_STREAM": ""}
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, env=environment, check=False)
    assert (done.returncode, done.stderr.count(ESCAPED), done.stderr.count("FORGED")) == (1, 3, 3)
