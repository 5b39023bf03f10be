"""Envelope: the controller decides a request that another broker has received from a client."""

from __future__ import annotations

from raftkafka.broker.controller.controller import Controller
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.envelope import Envelope, EnvelopeResponse, Metering
from raftkafka.model.context import MeteredClient, RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.ports.envelopes import Envelopes


class EnvelopeHandler:
    def __init__(self, *, controller: Controller, envelopes: Envelopes) -> None:
        self._envelopes = envelopes
        self._controller = controller

    async def __call__(self, context: RequestContext, envelope: Envelope) -> EnvelopeResponse:
        """Raises ApiError if the envelope is not opened. Errors of its request are part of the response."""
        if self._controller.guard is None and not envelope.skips_rights:
            raise ApiError(ErrorCode.SECURITY_DISABLED, "this node has no authorizer")
        try:
            caller, request = await in_slices(self._envelopes.enclosed_request, envelope)
        except ProtocolError as error:
            return EnvelopeResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=str(error))
        metered = None
        if envelope.metering is not Metering.NONE:
            is_strict = envelope.metering is Metering.STRICT
            metered = MeteredClient(user=caller.principal, client_id=envelope.client_id, is_strict=is_strict)
        try:
            response = await self._controller.handle(request, None if envelope.skips_rights else caller, metered)
            return await in_slices(self._envelopes.enclose_response, request, response)
        except ApiError as error:
            return EnvelopeResponse(error_code=error.code, error_message=error.message)


def routes(services: Services) -> Routes:
    return {Envelope: EnvelopeHandler(controller=services.controller, envelopes=services.channel.envelopes)}
