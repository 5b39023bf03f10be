"""Requests that the controller serves and that are harmless to repeat."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Protocol

from raftkafka.client.admin.refusals import check
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.connection.router import Router


class _Outcome(Protocol):
    @property
    def error_code(self) -> ErrorCode: ...

    @property
    def error_message(self) -> str | None: ...


_CONTROLLER_UNREACHED: Final = (ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT)


class ControllerCalls(ABC):
    """The base of the `Admin` methods that are sent again after a lost response or a change of the controller."""

    _router: Router

    @abstractmethod
    async def _read[Reply: Response](
        self,
        request: Request[Reply],
        error_of: Callable[[Reply], ErrorCode] = ...,
        *,
        work_s: float = ...,
    ) -> Reply: ...

    # `Answer` is also a `Response`. A bound cannot say both, so its uses as a `Response` are marked for mypy.
    async def _ask_controller[Answer: _Outcome](
        self,
        request: Request[Answer],  # type: ignore[type-var]
        *,
        right: str = "",
        work_s: float = 0,
    ) -> Answer:
        """`right` is the operation on the cluster that a refusal names, and `work_s` the time that the controller may need.
        Raises ApiError.
        """
        # The bootstrap server may be a broker that leaves, so keep the list of the other brokers current.
        self._router.request_update()
        try:
            response = await self._read(request, _retried, work_s=work_s)  # type: ignore[type-var]
        except ApiError as error:
            if right and error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise ApiError(
                    error.code, f"Your user lacks the right {right} on this cluster. An ACL can grant that permission."
                ) from error
            if error.code is ErrorCode.NOT_CONTROLLER and error.message == error.code.name:
                raise ApiError(error.code, "No controller has answered in time.") from error
            raise
        check(response.error_code, response.error_message)
        return response


def _retried(response: _Outcome) -> ErrorCode:
    """The code that makes `_read` retry. Other retriable codes are final answers here: BROKER_NOT_AVAILABLE refuses a
    balance, and NETWORK_EXCEPTION concerns the source of a link.
    """
    return ErrorCode.NOT_CONTROLLER if response.error_code in _CONTROLLER_UNREACHED else ErrorCode.NONE
