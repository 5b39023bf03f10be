"""Log directories in the formats of earlier feature levels, for the tests of their readers."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.model.features import LOG_STATE


class LogDirsAtLevel(LogDirs):
    """While `level` is below LOG_STATE, the directories keep their text files, as they do on a full disk."""

    def __init__(self, *, level: Callable[[], int], **parts: Any) -> None:
        self._level = level
        super().__init__(**parts)

    async def _begin_state_file(self, opened: OpenLogDir) -> None:
        if self._level() >= LOG_STATE:
            await super()._begin_state_file(opened)
