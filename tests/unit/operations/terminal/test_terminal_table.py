"""Tables on a terminal fit its window."""

from __future__ import annotations

import pytest

from raftkafka.operations.terminal.table import lines

ROWS = [["TOPIC", "STATE", "HOST"], ["orders", "fenced", "kafka-1.internal.example.com"], ["주문", "active", "h"]]


@pytest.fixture
def window(monkeypatch):
    def resize(columns):
        monkeypatch.setenv("COLUMNS", str(columns))
        monkeypatch.setenv("NO_COLOR", "1")

    return resize


def test_a_wide_window_shows_everything(window):
    window(80)
    assert list(lines(ROWS)) == [
        "TOPIC   STATE   HOST",
        "orders  fenced  kafka-1.internal.example.com",
        "주문    active  h",
    ]


def test_the_widest_column_gives_way(window):
    window(30)
    assert list(lines(ROWS)) == ["TOPIC   STATE   HOST", "orders  fenced  kafka-1.inter…", "주문    active  h"]


def test_trouble_is_red(window, monkeypatch):
    window(80)
    monkeypatch.delenv("NO_COLOR")
    monkeypatch.setenv("TERM", "xterm")
    head, fenced, active = lines(ROWS)
    assert head.startswith("\x1b[1mTOPIC\x1b[0m")
    assert "\x1b[31mfenced\x1b[0m" in fenced
    assert "\x1b" not in active
