"""Sends a request of the admin client to any node, until one gives a usable response.

Invariant (I18): a request that may have taken effect is sent again only if its caller allows that.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable
from typing import Final

from raftkafka.client.connection.router import Router
from raftkafka.client.types import NotReachableError
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError

_RETRY_S: Final = 0.05


async def until_answered[Reply: Response](
    router: Router,
    request: Request[Reply],
    error_of: Callable[[Reply], ErrorCode],
    *,
    timeout_s: float,
    may_repeat: bool,
    work_s: float = 0,
) -> Reply:
    """Return the response. Raises ApiError.

    Args:
        error_of: Finds the error of a response. NOT_CONTROLLER and BROKER_NOT_AVAILABLE lead to another attempt.
        may_repeat: The request is idempotent, so it is also sent again after a lost response. Any error that `error_of`
            finds in the last response is then raised.
        work_s: The time that serving the request may take beyond `timeout_s`.
    """
    loop = asyncio.get_running_loop()
    deadline = loop.time() + timeout_s
    unreachable: NotReachableError | None = None
    setback = ""  # why the last request that was sent is repeated
    while True:
        left_s = deadline - loop.time()
        if unreachable is not None and left_s <= 0:
            text = str(unreachable)
            if setback and isinstance(unreachable.__cause__, TimeoutError):
                # That attempt had only the rest of the time.
                text = f"no usable answer within {timeout_s:g} s: {setback}"
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, text) from unreachable
        try:
            response = await router.ask_any(request, timeout_s=max(left_s, 0.001) + work_s)
        except ApiError:
            raise
        except NotReachableError as error:
            # The deadline may have interrupted the last attempt; an earlier error is then more informative.
            if unreachable is None or error.__cause__ is None:
                unreachable = error
        except RaftKafkaError as error:
            if not may_repeat or left_s <= 0 or loop.time() + _RETRY_S >= deadline + work_s:
                text = f"no answer, the outcome is unknown: {error}"
                raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text) from error
            setback = str(error)
        else:
            unreachable = None
            code = error_of(response)
            if code not in (ErrorCode.NOT_CONTROLLER, ErrorCode.BROKER_NOT_AVAILABLE) or left_s <= 0:
                if may_repeat and code is not ErrorCode.NONE:
                    raise ApiError(code)
                return response
            setback = f"a broker responded with {code.name}"
            router.ask_elsewhere()  # this node may be cut off from the controller
        await sleep(_RETRY_S)
