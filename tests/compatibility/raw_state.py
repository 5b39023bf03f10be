"""Reads what a log directory has stored of its logs, without the code of any release."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from pathlib import Path
from typing import Any, Final

STATE_FILE: Final = "log-state"
CHECKPOINTS: Final = {
    "start": "log-start-offset-checkpoint",
    "recovery_point": "recovery-point-offset-checkpoint",
    "high_watermark": "replication-offset-checkpoint",
    "cleaned_until": "cleaner-offset-checkpoint",
}
"""The file of each field below feature level 14."""


def stored_logs(directory: Path) -> defaultdict[str, dict[str, Any]]:
    """The stored fields by `<topic>-<partition>`."""
    logs: defaultdict[str, dict[str, Any]] = defaultdict(dict)
    for field, file in CHECKPOINTS.items():
        for topic, partition, offset in re.findall(r"^(\S+) (\d+) (\d+)$", _text(directory / file), re.MULTILINE):
            logs[f"{topic}-{partition}"][field] = int(offset)
    for line in _text(directory / STATE_FILE).split("\n")[:-1]:
        for name, fields in json.loads(line.partition(" ")[2])["logs"].items():
            logs[name] = {} if fields is None else logs[name] | fields
    return logs


def _text(path: Path) -> str:
    return path.read_text("ascii") if path.exists() else ""
