"""The admin client as the console uses it: it reads records in the node's slices."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import TYPE_CHECKING

from raftkafka.client.admin.admin import Admin

if TYPE_CHECKING:
    from raftkafka.client.admin.dead_letters import DeadLetter
    from raftkafka.client.portions import Portions


class OwnAdmin(Admin):
    def reads_with(self, portions: Portions) -> None:
        self._portions = portions

    async def dead_letters(self, group_id: str, topic: str, scan_limit: int) -> AsyncGenerator[DeadLetter]:
        """As `list_dead_letters`, one by one, so that the caller need not keep them. A letter may lack its first headers."""
        waiting = await self._waiting_letters(group_id, topic, None, needs_all_headers=False)
        settled = self._settled_letters(group_id, must_know=False)
        async with aclosing(waiting.pages(scan_limit)) as pages:
            async for page in pages:
                for each in await settled.others(page.letters):
                    yield each
