"""Forwards client requests from any broker to the controller.

Layer 3. The response waits until this broker's image shows the change, so that the client can read its own write. Each
handler does that wait (`APPLY_WAIT_S`), because only it knows the expected change.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, TypeVar

from raftkafka.broker.controller_channel import ControllerChannel
from raftkafka.model.api import Request
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError

FORWARD_PURPOSE: Final = "forward"
FORWARD_TIMEOUT_MAX_S: Final = 30.0

_Answer = TypeVar("_Answer")


async def forward(
    channel: ControllerChannel,
    context: RequestContext,
    request: Request,
    kind: type[_Answer],
    *,
    timeout_ms: int,
    refused: Callable[[ApiError], _Answer],
) -> _Answer:
    """The controller's response of type `kind`, or on failure the one that `refused` builds from the error."""
    try:
        answer = await channel.ask(
            request, timeout_s=patience_s(timeout_ms), forward=not context.is_node, purpose=FORWARD_PURPOSE
        )
    except ApiError as error:
        return refused(error)
    assert isinstance(answer, kind)
    return answer


def patience_s(timeout_ms: int) -> float:
    """How long to wait for the controller: the client's timeout, within bounds."""
    return min(FORWARD_TIMEOUT_MAX_S, max(0.1, timeout_ms / 1000))
