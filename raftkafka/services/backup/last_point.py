"""Asks the controller for a restore point before this node stops, so that the backup has what the node has acknowledged.

Runs on every node. The request is the first step of a cut with an id that no cut has.
Invariant: the stop goes on after WAIT_S, whatever the store and the other nodes do.

If applications still write, the backup has what was acknowledged before the first signal, for nodes that stop together.
For nodes that stop in turn, it has what came before the signal of the last one that had a majority, such as the second
of three. That restore point is partial if a stopped node had a partition's only replica. `unsaved` names the rest.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.backup_steps import BackupStep, CutLogs, CutStep
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.peer import PeerUnavailableError

_log = logging.getLogger("raftkafka.backup")

WAIT_S: Final = 5.0
"""Supervisors kill a process that takes long to stop, some after ten seconds."""
RETRY_S: Final = 0.05
_NO_CUT: Final = -1
"""The ids of cuts are not negative."""


def asks_for_point(request: BackupStep) -> bool:
    """Whether a stopping node has sent this request."""
    return isinstance(request, CutLogs) and request.step is CutStep.READY and request.cut_id == _NO_CUT


async def save_last_point(
    services: Services, *, save_here: Callable[[], Awaitable[None]], has_majority: Callable[[], bool]
) -> None:
    """Wait for a new complete restore point, or log why there is none. `save_here` does the work on the controller."""
    try:
        async with asyncio.timeout(WAIT_S):
            problem = await _ask_until_answered(services, save_here, has_majority)
    except TimeoutError:
        problem = f"the controller or the object store has not finished within {WAIT_S:g} s"
    if problem is not None:
        _log.warning("the node stops without a new complete restore point: %s", problem)


async def _ask_until_answered(
    services: Services, save_here: Callable[[], Awaitable[None]], has_majority: Callable[[], bool]
) -> str | None:
    """Return why there is no complete restore point, if so. An election is waited for, if one can succeed."""
    own_id = services.settings.node_id
    request = CutLogs(broker_id=own_id, cut_id=_NO_CUT, step=CutStep.READY, hold_ms=0)
    while has_majority():
        leader = services.consensus.leader_id
        try:
            if leader == own_id:
                await save_here()
                return None
            if leader is not None:
                await services.peers.request(leader, request, timeout_s=WAIT_S, purpose="last point")
                return None
        except PeerUnavailableError:
            pass  # The controller may have stopped too.
        except ApiError as error:
            if error.code is not ErrorCode.NOT_CONTROLLER:
                return error.message
        await sleep(RETRY_S)
    return "Raft has no majority"
