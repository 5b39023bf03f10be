"""A limited log bounds its lines and its memory, and counts what it leaves out."""

from __future__ import annotations

import logging

from raftkafka.model.limited_log import KEYS_MAX, LimitedLog

LOGGER = logging.getLogger("limited")


def test_the_same_line_is_written_once_a_minute(caplog):
    log = LimitedLog(LOGGER)
    for now in (0, 1, 59, 60):
        log.write(logging.ERROR, "100% full", now=now)
    assert caplog.messages == ["100% full", "100% full (and 2 times more since the last report)"]


def test_lines_with_one_key_are_the_same_line(caplog):
    log = LimitedLog(LOGGER)
    for text in "ab":
        log.write(logging.ERROR, text, now=0, key="cause")
    assert caplog.messages == ["a"]


def test_different_lines_get_a_burst_and_then_a_rate(caplog):
    log = LimitedLog(LOGGER, burst=2, every_s=3)
    for text, now in zip("abcdef", (0, 0, 0, 2, 4, 4), strict=True):
        log.write(logging.ERROR, text, now=now)
    assert caplog.messages == ["a", "b", "e (and 2 more lines that were not logged)"]


def test_a_peer_cannot_fill_the_memory():
    log = LimitedLog(LOGGER, every_s=1)
    for number in range(2 * KEYS_MAX):
        log.write(logging.DEBUG, str(number), now=number)
    assert len(log._lines) <= KEYS_MAX
