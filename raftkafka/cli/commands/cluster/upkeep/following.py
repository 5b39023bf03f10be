"""Waits for a goal of the controller, and shows its progress on stderr.

The wait has no limit, because copying may take hours. It outlasts a failover and the loss of the bootstrap server.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from raftkafka.cli.commands.cluster.upkeep.goals import Goal, State
from raftkafka.cli.commands.cluster.upkeep.report import progress_text
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.live_line import LiveLine
from raftkafka.operations.terminal.output import printable, sentence

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

POLL_S: Final = 0.5

_PASSING: Final = (ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.BROKER_NOT_AVAILABLE)


async def follow(admin: Admin, goal: Goal) -> State:
    """Return DONE or ABANDONED. Raises ApiError for an error that waiting does not mend, such as a withdrawn right."""
    live, obstacle = LiveLine(), None
    try:
        while True:
            try:
                upkeep = await admin.describe_upkeep()
                state = await goal.state(admin, upkeep)
            except ApiError as error:
                if error.code not in _PASSING:
                    raise
                found: str | None = f"still waiting: {sentence(error)}"
            else:
                if state is not State.STARTED:
                    return state
                found = upkeep.waiting_for and f"waiting for {printable(upkeep.waiting_for)}"
                # The controller knows the sizes only once it has begun to move.
                live.report(progress_text(upkeep), is_first_due=bool(upkeep.moving))
            if found and found != obstacle:
                live.say(found)
            obstacle = found
            await asyncio.sleep(POLL_S)
    finally:
        live.close()
