"""Links, which make this cluster follow another one, for administrators.

The controller stores a link and the nodes copy by themselves. Only a promotion waits for them.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.controller_calls import ControllerCalls
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.model.api.links import (
        AlterLink,
        AlterLinkResponse,
        CheckLinkResponse,
        CreateLinkResponse,
        DeleteLinkResponse,
        DescribedLink,
        LinkSettings,
        PromoteLinkResponse,
        SourceAccess,
    )

_SOURCE_S: Final = 30.0
"""The time that the controller may spend on the source for one request, beside the wait of a promotion."""
_WAIT_MS: Final = 3_000
"""One request for a promotion waits this long, so that the caller soon learns what delays it."""
_PAUSE_S: Final = 0.05
_INT_MAX: Final = 2**31 - 1


class PartialPromotionError(ApiError):
    """A promotion by force has left topics closed. `promotion` reports the open ones, and `promote_link` can be repeated."""

    def __init__(self, code: ErrorCode, message: str, promotion: PromoteLinkResponse) -> None:
        super().__init__(code, message)
        self.promotion = promotion


def _joined(earlier: PromoteLinkResponse, latest: PromoteLinkResponse) -> PromoteLinkResponse:
    """Only the response to the request that has opened a partition knows what it lacks."""
    rows = {(each.topic, each.partition): each for each in latest.partitions + earlier.partitions}
    return replace(
        latest,
        partitions=tuple(rows.values()),
        group_count=max(earlier.group_count, latest.group_count),
        notes=tuple(dict.fromkeys(earlier.notes + latest.notes)),
    )


class LinkAdministration(ControllerCalls):
    """The `Admin` methods for links. All but `describe_links` need Alter on the cluster.

    Without `access`, the nodes use neither TLS nor a login at the source. A method that contacts the source may take
    30 seconds longer than `default_api_timeout_ms`. `model.api.links` describes the arguments and the errors.
    """

    _timeout_s: float

    async def check_link(
        self, settings: LinkSettings | None = None, access: SourceAccess | None = None, *, name: str = ""
    ) -> CheckLinkResponse:
        """Return what cannot move from a source; without `settings`, from that of the link `name`.

        Raises ApiError: NETWORK_EXCEPTION, SASL_AUTHENTICATION_FAILED, INVALID_REQUEST, RESOURCE_NOT_FOUND.
        """
        from raftkafka.model.api.links import CheckLink, SourceAccess

        if settings is None and not name:
            raise ValueError("either settings or the name of a link must be given")
        request = CheckLink(name=name, settings=settings, access=access or SourceAccess())
        return await self._ask_controller(request, right="Alter", work_s=_SOURCE_S)

    async def create_link(
        self, name: str, settings: LinkSettings, access: SourceAccess | None = None
    ) -> CreateLinkResponse:
        """Check the source and start to follow it.

        Raises ApiError: as `check_link`, the error of a finding, DUPLICATE_RESOURCE.
        """
        from raftkafka.model.api.links import CreateLink, SourceAccess

        request = CreateLink(name=name, settings=settings, access=access or SourceAccess())
        return await self._ask_controller(request, right="Alter", work_s=_SOURCE_S)

    async def alter_link(
        self, name: str, *, settings: LinkSettings | None = None, access: SourceAccess | None = None
    ) -> AlterLinkResponse:
        """Replace the settings, the access or both. They must lead to the same source. Raises ApiError."""
        from raftkafka.model.api.links import AlterLink

        return await self._alter_link(AlterLink(name=name, settings=settings, access=access))

    async def pause_link(self, name: str) -> AlterLinkResponse:
        """Stop copying until `resume_link`. Raises ApiError."""
        from raftkafka.model.api.links import AlterLink

        return await self._alter_link(AlterLink(name=name, is_paused=True))

    async def resume_link(self, name: str) -> AlterLinkResponse:
        """Continue to copy, and give stopped topics another try. Raises ApiError."""
        from raftkafka.model.api.links import AlterLink

        return await self._alter_link(AlterLink(name=name, is_paused=False))

    async def delete_link(self, name: str, *, delete_topics: bool = False) -> DeleteLinkResponse:
        """Remove a link, and with `delete_topics` its topics that are not promoted.

        Raises ApiError: RESOURCE_NOT_FOUND, POLICY_VIOLATION (such topics exist, and `delete_topics` is false).
        """
        from raftkafka.model.api.links import DeleteLink, DeleteLinkResponse

        await self.describe_links(name)
        try:
            request = DeleteLink(name=name, deletes_topics=delete_topics)
            return await self._ask_controller(request, right="Alter")
        except ApiError as error:
            # The link existed a moment ago, so an attempt whose response was lost has removed it.
            if error.code is not ErrorCode.RESOURCE_NOT_FOUND:
                raise
            return DeleteLinkResponse()

    async def describe_links(
        self, name: str | None = None, *, include_partitions: bool = False
    ) -> tuple[DescribedLink, ...]:
        """Return this link, or all links. Raises ApiError (RESOURCE_NOT_FOUND)."""
        from raftkafka.model.api.links import DescribeLinks

        request = DescribeLinks(name=name, include_partitions=include_partitions, include_notes=True)
        return (await self._ask_controller(request, right="Describe")).links

    async def promote_link(
        self,
        name: str,
        topics: Iterable[str] = (),
        *,
        force: bool = False,
        quiet_ms: int = 1_000,
        timeout_ms: int = 60_000,
        on_wait: Callable[[str], None] | None = None,
    ) -> PromoteLinkResponse:
        """Open `topics` for writes, or all topics, once the source has been quiet for `quiet_ms` and the lag is zero.

        `force` needs no source and aborts open transactions. `on_wait` gets the reason for a delay every few seconds.

        Raises ApiError: REQUEST_TIMED_OUT (with the reason, after `timeout_ms`), RESOURCE_NOT_FOUND, POLICY_VIOLATION,
        UNKNOWN_TOPIC_OR_PARTITION. With `force`, it raises PartialPromotionError if replicas here keep some topics from
        opening, and does so early if waiting cannot help.
        """
        from raftkafka.model.api.links import PromoteLink, PromoteLinkResponse

        if isinstance(topics, str):
            raise TypeError("topics must be a list of names, not a string")
        if not 0 <= quiet_ms <= _INT_MAX:
            raise ValueError(f"quiet_ms is {quiet_ms}, but must be from 0 to {_INT_MAX}")
        names = tuple(dict.fromkeys(topics))
        clock = asyncio.get_running_loop().time
        deadline = clock() + timeout_ms / 1000
        response = PromoteLinkResponse()
        while True:
            wait_ms = max(0, min(_WAIT_MS, round((deadline - clock()) * 1000)))
            request = PromoteLink(name=name, topics=names, force=force, quiet_ms=quiet_ms, wait_ms=wait_ms)
            work_s = _SOURCE_S + wait_ms / 1000
            latest = await self._ask_controller(request, right="Alter", work_s=work_s)
            response = _joined(response, latest)
            if response.waiting_for is None:
                return response
            if response.error_message:
                raise PartialPromotionError(ErrorCode.REPLICA_NOT_AVAILABLE, response.error_message, response)
            if clock() >= deadline:
                text = f"link {name!r} is not promoted after {timeout_ms / 1000:g} s: {response.waiting_for}"
                if response.partitions or response.notes:
                    raise PartialPromotionError(ErrorCode.REQUEST_TIMED_OUT, text, response)
                raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text)
            if on_wait is not None:
                on_wait(response.waiting_for)
            await sleep(_PAUSE_S)

    async def _alter_link(self, request: AlterLink) -> AlterLinkResponse:

        work_s = 0 if request.settings is None and request.access is None else _SOURCE_S
        return await self._ask_controller(request, right="Alter", work_s=work_s)
