"""The recent changes of a group and their reasons, which tools show. Pure."""

from __future__ import annotations

from collections import deque
from typing import Final

from raftkafka.coordinators.rules.groups.effects import GroupState, Now
from raftkafka.model.api.groups import GroupEvent
from raftkafka.model.ids import GenerationId

HISTORY_MAX: Final = 50
REASON_MAX_CHARS: Final = 255
"""Maximum length of a client-supplied reason."""

EVENT_MAX_CHARS: Final = 1_024
"""Maximum length of a history entry, which could otherwise name thousands of departing members."""


def new_history() -> deque[GroupEvent]:
    return deque(maxlen=HISTORY_MAX)


def event(reason: str, *, generation: GenerationId, state: GroupState, members: int, now: Now) -> GroupEvent:
    if len(reason) > EVENT_MAX_CHARS:
        reason = f"{reason[: EVENT_MAX_CHARS - 3]}..."
    return GroupEvent(
        time_ms=now.wall_ms, generation_id=generation, group_state=state.value, members=members, reason=reason
    )


def said(reason: str | None) -> str:
    return "not specified" if not reason else reason[:REASON_MAX_CHARS]
