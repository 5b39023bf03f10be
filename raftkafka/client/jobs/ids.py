"""The ids of jobs, and what they tell about the place of a record. Pure.

A new id is a UUID of version 7 (RFC 9562), and its record has the id's time as its timestamp. An id only shortens a
search: any string is a valid one.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

_TIMED: Final = re.compile(r"([0-9a-f]{8})-([0-9a-f]{4})-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")
_TICK: Final = "%Y-%m-%dT%H:%M:%SZ"
_TICK_LEAD_MS: Final = 10_000
"""A ticker writes a job a little before its tick."""
_NEVER_ESCAPED: Final = re.compile(r"[A-Za-z0-9_.:@ -]+")


def new_id(now_ms: int, random_bytes: bytes) -> str:
    """It takes 10 random bytes."""
    time, rest = f"{now_ms:012x}", random_bytes.hex()
    return f"{time[:8]}-{time[8:]}-7{rest[:3]}-{'89ab'[random_bytes[9] & 3]}{rest[3:6]}-{rest[6:18]}"


def tick_id(task: str, tick: int) -> str:
    """`tick` is in seconds since the epoch."""
    return f"{task}@{datetime.fromtimestamp(tick, UTC):{_TICK}}"


def written_ms(job_id: str) -> int:
    """About when the job was enqueued, or 0 if the id does not tell."""
    if found := _TIMED.fullmatch(job_id):
        return int(found[1] + found[2], 16)
    with suppress(ValueError):
        tick = datetime.strptime(job_id.rpartition("@")[2], _TICK).replace(tzinfo=UTC)
        return max(0, int(tick.timestamp()) * 1000 - _TICK_LEAD_MS)
    return 0


def needle_of(job_id: str) -> bytes:
    """Bytes that the job's record contains, whichever characters its writer has escaped."""
    if _NEVER_ESCAPED.fullmatch(job_id):
        return f'"{job_id}"'.encode()
    parts: list[str] = _NEVER_ESCAPED.findall(job_id)
    return max(parts, key=len, default="").encode()


def key_of(job_id: str) -> bytes:
    """The key of the job's mark and of its result."""
    return b"job " + job_id.encode(errors="surrogatepass")
