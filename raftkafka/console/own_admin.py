"""The admin client as the console uses it: it reads records in the node's slices."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.dead_letters import LogReader
from raftkafka.client.admin.group_survey import GroupSurvey

if TYPE_CHECKING:
    from raftkafka.client.admin.redrive import Redriven
    from raftkafka.client.admin.waiting_letters import WaitingLetters
    from raftkafka.client.portions import Portions


class OwnAdmin(Admin):
    def reads_with(self, portions: Portions) -> None:
        self._portions = portions

    @property
    def group_survey(self) -> GroupSurvey:
        return GroupSurvey(router=self._router, random=self._random, timeout_s=self._timeout_s)

    def log_reader(self) -> LogReader:
        """For display: a record may lack its first headers."""
        return LogReader(self._router, self._timeout_s, portions=self._portions, needs_all_headers=False)

    async def waiting_letters(
        self, group_id: str, topic: str | None, until: Mapping[int, int] | None = None, *, are_sent: bool = False
    ) -> WaitingLetters:
        """Unless they `are_sent`, a letter may lack its first headers."""
        return await self._waiting_letters(group_id, topic, until, needs_all_headers=are_sent)

    async def redrive(self, waiting: WaitingLetters, *, dry_run: bool, scan_limit: int) -> Redriven:
        """As `redrive_dead_letters`. The node's log keeps the skipped letters, in case the response is lost."""
        on_skipped = (lambda _: None) if dry_run else None
        return await self._redrive(waiting, dry_run=dry_run, on_skipped=on_skipped, scan_limit=scan_limit)
