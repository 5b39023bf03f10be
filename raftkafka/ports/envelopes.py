"""The encoding of requests and responses inside an Envelope."""

from __future__ import annotations

from typing import Protocol

from raftkafka.model.api import Request, Response
from raftkafka.model.api.envelope import Envelope, EnvelopeResponse
from raftkafka.model.context import RequestContext


class Envelopes(Protocol):
    """Implemented by the module `wire.native.envelope`."""

    def enclose_request(self, caller: RequestContext, request: Request) -> Envelope: ...

    def enclosed_request(self, envelope: Envelope) -> tuple[RequestContext, Request]:
        """The client and its request. Raises ProtocolError if the envelope holds anything else."""
        ...

    def enclose_response(self, request: Request, response: Response) -> EnvelopeResponse: ...

    def enclosed_response(self, request: Request, envelope: EnvelopeResponse) -> Response:
        """Raises ApiError if the controller has refused the whole request."""
        ...
