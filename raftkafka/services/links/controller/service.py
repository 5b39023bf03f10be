"""The controller's service for links: serves their requests, and runs a `LinkController` for each link."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final, get_args

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.controller.service import Routes, Served, Service
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image
from raftkafka.metadata.links import Link
from raftkafka.model.api import Response, response_of
from raftkafka.model.api import links as api
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.promotion.forced import ForcedPromotion
from raftkafka.services.links.controller.promotion.planned import PlannedPromotion
from raftkafka.services.links.controller.selection import Selection
from raftkafka.services.links.controller.status.description import described
from raftkafka.services.links.controller.survey import Survey

SURVEY_S: Final = 20.0
FIRST_TOPICS_S: Final = 5.0
"""How long a creation waits for the first mirrors."""
FIRST_ACLS_S: Final = 2.0
MESSAGE_CHARS_MAX: Final = 30_000
"""An error message must fit into a string of the protocol."""


class Links(Service):
    """All links of the cluster. They are followed only while this node is the controller."""

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._controllers: dict[str, LinkController] = {}
        self._is_active = False
        context.store.subscribe(self._on_change)

    def routes(self) -> Routes:
        return dict.fromkeys(get_args(api.LinkRequest), Served(serve=self.handle))

    def begin(self) -> None:
        self._is_active = True
        self._renew_controllers(self._context.store.image)
        for controller in self._controllers.values():
            controller.progress.doubt()

    def end(self) -> None:
        self._is_active = False
        while self._controllers:
            _, controller = self._controllers.popitem()
            controller.stop()

    def described(self) -> tuple[api.DescribedLink, ...]:
        """All links, from memory. There are none unless this node is the controller. May pause."""
        return tuple([described(each, api.DescribeLinks()) for _, each in sorted(self._controllers.items())])

    def _on_change(self, image: Image, changes: Changes) -> None:
        if changes.links and self._is_active:
            self._renew_controllers(image)

    def _renew_controllers(self, image: Image) -> None:
        """Give each link a controller for its current version. A failure concerns only that link."""
        outdated = {name: each for name, each in self._controllers.items() if image.links.get(name) != each.link}
        for name in outdated:
            with background.contained(TaskKind.LINK_FOLLOWER, of=f"link {name!r}"):
                self._controllers.pop(name).stop()
        for name, link in image.links.items():
            if name in self._controllers:
                continue
            with background.contained(TaskKind.LINK_FOLLOWER, of=f"link {name!r}"):
                controller = LinkController(self._context, link)
                self._controllers[name] = controller
                if name in outdated:
                    controller.succeed(outdated[name])
                controller.start()

    # Requests

    async def handle(self, request: api.LinkRequest, *, submit: Callable[[Decide], Awaitable[Response]]) -> Response:
        """Serve a request. `submit` checks the caller's ACLs again when a change is decided.

        Raises:
            ApiError: NOT_CONTROLLER, or the caller is no longer authorized.
        """
        context = replace(self._context, submit=submit)
        try:
            return await self._serve(context, request)
        except ApiError as error:
            if not self._is_active:
                raise ApiError(ErrorCode.NOT_CONTROLLER, "the controller has stepped down") from error
            response_type: Any = response_of(type(request))
            refusal: Response = response_type(error_code=error.code, error_message=error.message[:MESSAGE_CHARS_MAX])
            return refusal

    async def _serve(self, context: ControllerContext, request: api.LinkRequest) -> Response:
        match request:
            case api.CheckLink(settings=None):
                running = self._running(request.name)
                return await self._survey(running.link, lambda survey: survey.run(running=running))
            case api.CheckLink(settings=api.LinkSettings() as settings):
                return await self._survey(self._new_link(request.name, settings, request.access), Survey.run)
            case api.CreateLink():
                return await self._create(context, request)
            case api.AlterLink():
                return await self._alter(context, request)
            case api.DeleteLink():
                return await self._delete(context, request)
            case api.DescribeLinks():
                return await self._describe(request)
            case _:
                assert isinstance(request, api.PromoteLink)
                promotion = ForcedPromotion if request.force else PlannedPromotion
                return await promotion(self._controller(request.name), request, context.commit).run()

    async def _create(self, context: ControllerContext, request: api.CreateLink) -> api.CreateLinkResponse:
        """Survey the source, and create the link unless the survey finds an error."""
        link = self._new_link(request.name, request.settings, request.access)
        decide.create_link(context.store.image, link)  # This refuses a bad name before the source is asked.
        existing_topics: list[str] = []
        found = await self._survey(link, lambda survey: survey.run(existing_topics))
        response = api.CreateLinkResponse(
            source_cluster_id=found.source_cluster_id,
            topic_count=found.topic_count,
            partition_count=found.partition_count,
            group_count=found.group_count,
            findings=found.findings,
        )
        if found.findings and found.findings[0].error_code:
            gravest = found.findings[0]
            return replace(response, error_code=gravest.error_code, error_message=gravest.message)

        link = replace(link, source_cluster_id=found.source_cluster_id)
        await context.commit(lambda image: decide.create_link(image, link))
        _confirm(link.name in self._controllers)
        await _follow_at_once(self._controllers[link.name])
        for name in existing_topics:
            # Only this request takes over a topic with records, so the client must repeat it.
            if not decide.has_mirror(context.store.image, link.name, name):
                raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"topic {name!r} is not taken over yet; repeat the command")
        return response

    async def _alter(self, context: ControllerContext, request: api.AlterLink) -> api.AlterLinkResponse:
        """Change the settings, the credentials or the state. New servers and credentials are tried first."""
        before = self._running(request.name).link
        link = before
        if request.settings is not None:
            decide.check_settings(request.settings)
            Selection(request.settings).check()
            link = replace(link, settings=request.settings)
        if request.access is not None:
            new = self._new_link(link.name, link.settings, request.access)
            link = replace(link, sealed_access=new.sealed_access, security_protocol=new.security_protocol)

        has_moved = link.settings.bootstrap_servers != before.settings.bootstrap_servers
        if has_moved and request.access is None and link.security_protocol.startswith("SASL"):
            # Otherwise the caller could have the stored password sent to a server of its own.
            raise ApiError(ErrorCode.INVALID_REQUEST, "new servers need the link's credentials again (--from-config)")
        if has_moved or request.access is not None:
            await self._survey(link, Survey.reach)

        if request.is_paused is not None:
            link = replace(link, state=api.LinkState.PAUSED if request.is_paused else api.LinkState.ACTIVE)
        await context.commit(lambda image: decide.alter_link(image, link, retries=request.is_paused is False))
        after = context.store.image.links.get(link.name)
        _confirm(after is not None and replace(after, epoch=link.epoch) == link)
        return api.AlterLinkResponse()

    async def _delete(self, context: ControllerContext, request: api.DeleteLink) -> api.DeleteLinkResponse:
        may_delete_topics = context.live.file.delete_topic_enable
        await context.commit(lambda image: decide.delete_link(image, request, delete_topic_enable=may_delete_topics))
        _confirm(request.name not in context.store.image.links)
        return api.DeleteLinkResponse()

    async def _describe(self, request: api.DescribeLinks) -> api.DescribeLinksResponse:
        names = sorted(self._controllers) if request.name is None else [request.name]
        controllers = [self._controller(name) for name in names]
        await asyncio.gather(*[each.measure() for each in controllers])
        links = await in_slices(lambda: [described(each, request) for each in controllers])
        _confirm(self._is_active)
        return api.DescribeLinksResponse(links=tuple(links))

    def _controller(self, name: str) -> LinkController:
        if name not in self._controllers:
            raise decide.no_link(name)
        return self._controllers[name]

    def _running(self, name: str) -> LinkController:
        """The controller of a link that is active or paused."""
        controller = self._controller(name)
        if controller.link.state is api.LinkState.PROMOTED:
            raise ApiError(ErrorCode.POLICY_VIOLATION, f"link {name!r} is promoted, and follows its source no more")
        return controller

    def _new_link(self, name: str, settings: api.LinkSettings, access: api.SourceAccess) -> Link:
        decide.check_settings(settings)
        protocol = "SSL" if access.tls else "PLAINTEXT"
        if access.sasl_mechanism:
            protocol = f"SASL_{protocol}"
        sealed = self._context.sources.seal(access)
        return Link(
            name=name, settings=settings, sealed_access=sealed, security_protocol=protocol, source_cluster_id=""
        )

    async def _survey[T](self, link: Link, step: Callable[[Survey], Awaitable[T]]) -> T:
        """Examine a source through a controller of its own, which is never started and so changes nothing."""
        # A node's first link has just imported the cipher, and now imports RE2. Each gets a turn of its own.
        await sleep(0)
        controller = LinkController(self._context, link)
        try:
            controller.selection.check()
            async with asyncio.timeout(SURVEY_S):
                return await step(Survey(controller))
        except TimeoutError:
            text = f"{link.settings.bootstrap_servers} has not answered all questions within {SURVEY_S:g} s"
            raise ApiError(ErrorCode.NETWORK_EXCEPTION, text) from None
        finally:
            controller.stop()


async def _follow_at_once(controller: LinkController) -> None:
    """Follow the topics and ACLs of a new link before its creation returns. The duties go on, and report what fails."""
    with suppress(ApiError, TimeoutError):
        async with asyncio.timeout(FIRST_TOPICS_S):
            await controller.follow_topics(continues_logs=True)
    # A cluster that returns as the standby must not keep revoked ACLs for a whole round.
    with suppress(ApiError, TimeoutError):
        async with asyncio.timeout(FIRST_ACLS_S):
            await controller.acls_and_quotas.follow_acls()


def _confirm(is_done: bool) -> None:
    if not is_done:
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the link has changed meanwhile; try again")
