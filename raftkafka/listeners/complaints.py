"""The limits for log lines about bad connections."""

from __future__ import annotations

import logging
from typing import Final

from raftkafka.model.limited_log import LimitedLog

LINES_MAX: Final = 20
"""The burst size. After a burst, one line is allowed every EVERY_S seconds."""
EVERY_S: Final = 3.0


def complaint_log(log: logging.Logger) -> LimitedLog:
    """Clients control both the reason and the frequency, so the limit applies to all lines together."""
    return LimitedLog(log, again_s=0.0, burst=LINES_MAX, every_s=EVERY_S)
