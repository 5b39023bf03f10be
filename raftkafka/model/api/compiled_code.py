"""DescribeCompiledCode (10019): which nodes run without compiled modules, and why."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId


@frozen
class DescribeCompiledCode(Request["DescribeCompiledCodeResponse"]):
    """With `all_nodes`, the receiving node also asks the others. Clients cannot reach dedicated controllers."""

    api_key: ClassVar[int] = 10_019
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    all_nodes: bool = True


@frozen
class MissingModules:
    """Modules that do not load for one reason. `reason` includes the remedy."""

    modules: tuple[str, ...]
    reason: str


@frozen
class CompiledCode:
    """The compiled modules of one node."""

    node_id: NodeId
    loaded: tuple[str, ...]
    missing: tuple[MissingModules, ...]


@frozen
class DescribeCompiledCodeResponse(Response):
    """Omits nodes that are fenced or do not answer in time."""

    nodes: tuple[CompiledCode, ...] = ()
