"""The log directories that this broker has opened, and the directory of each log.

The opener, the remover and retention all find their directories here.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from raftkafka.broker.jobs import runner
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.partitions.disk_space import Health
from raftkafka.model.errors import (
    StorageError,
)
from raftkafka.model.ids import TopicIdPartition


class DirectoryTable:
    """A table of the open log directories. A directory stays in it after it has failed."""

    def __init__(self) -> None:
        self.dirs: list[OpenLogDir] = []
        self.dir_of: dict[TopicIdPartition, OpenLogDir] = {}
        """The directory of each log that has files, or may have some. The log need not be open."""
        self.is_closing = False

    def online(self) -> list[OpenLogDir]:
        """The directories that have not failed."""
        return [opened for opened in self.dirs if opened.failed is None]

    def responsive(self) -> list[OpenLogDir]:
        """A disk that hangs must not hold up the work on the others. Only a stop waits for it."""
        return [opened for opened in self.online() if self.is_closing or opened.space.health is not Health.HUNG]

    async def in_each(self, work: Callable[[OpenLogDir], Awaitable[None]]) -> None:
        """Run `work` in every responsive directory, then raise the last storage error, if any."""
        refusal: StorageError | None = None
        for opened in self.responsive():
            try:
                await work(opened)
            except StorageError as error:
                refusal = error
            runner.progressed()
        if refusal is not None:
            raise refusal
