"""Assembles the API and its dependencies on the first request. Layer 4."""

from __future__ import annotations

from starlette.requests import Request
from starlette.types import ASGIApp

from raftkafka.console.api.endpoint import Api
from raftkafka.console.api.table import ROUTES
from raftkafka.console.callers import ClientsOfCallers
from raftkafka.console.context import Context
from raftkafka.console.lag import LagSamples
from raftkafka.console.live import Live
from raftkafka.console.node import ConsoleNode
from raftkafka.console.streams import Streams
from raftkafka.console.throttle import Throttle
from raftkafka.console.throughput import Throughput


class Served:
    def __init__(self, node: ConsoleNode) -> None:
        self._callers = ClientsOfCallers(node.address, node.connect_as)
        own = self._callers.own
        self._throughput = Throughput()
        self._live = Live(node, self._throughput)
        self._lag = LagSamples(
            clients=own,
            clock=node.clock,
            told=lambda time_ms, groups: self._live.tell(("lag", {"time_ms": time_ms, "groups": groups})),
        )
        self._throttle = Throttle(store=node.store, clients=own)
        context = Context(
            node=node,
            clients=own,
            callers=self._callers,
            streams=Streams(),
            live=self._live,
            lag=self._lag,
            throttle=self._throttle,
            throughput=self._throughput,
        )
        self._api = Api(context, ROUTES)

    async def answer(self, request: Request) -> ASGIApp:
        return await self._api.answer(request)

    async def stop(self) -> None:
        self._live.stop()
        self._lag.stop()
        self._throttle.stop()
        self._throughput.stop()
        await self._callers.stop()
