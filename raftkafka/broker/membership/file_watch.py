"""Compares this node's certificates and secret with what the other nodes trust.

A listener decides on a renewal when a connection arrives, and cannot wait for other nodes then. So their answers are
fetched ahead. Invariant: a node keeps its last answer until it is unregistered, so that neither a broken network nor a
restart lets a wrong renewal through.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from raftkafka.broker.inquiry import ask_nodes
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.api.node_files import CheckNodeFiles, CheckNodeFilesResponse, FileProblem
from raftkafka.model.ids import NodeId
from raftkafka.model.limited_log import LimitedLog
from raftkafka.ports.node_files import NodeFiles
from raftkafka.ports.peer import Peers

_log = logging.getLogger("raftkafka.node")

LOOK_INTERVAL_S: Final = 1.0
ASK_INTERVAL_S: Final = 10.0
WARN_AGAIN_S: Final = 600.0
WAIT_S: Final = 1.5
"""The timeout for a node that answers by itself. One that asks the others first gets twice as long."""


class FileWatch:
    def __init__(
        self, *, node_id: NodeId, files: NodeFiles, store: MetadataStore, peers: Peers, now: Callable[[], float]
    ) -> None:
        self._node_id = node_id
        self._files = files
        self._store = store
        self._peers = peers
        self._now = now
        self._answers: dict[NodeId, CheckNodeFilesResponse] = {}
        self._asked: set[NodeId] = set()
        self._due_at = 0.0
        self._is_scraped = False
        self._warnings = LimitedLog(_log, again_s=WARN_AGAIN_S)

    async def look(self) -> None:
        """Call this every `LOOK_INTERVAL_S`."""
        files = self._files
        is_due = self._now() >= self._due_at or self._has_other_nodes()
        if files.depends_on_peers or (is_due and (files.has_tls_between_nodes or self._is_scraped)):
            self._due_at, self._is_scraped = self._now() + ASK_INTERVAL_S, False
            await self.ask_others()
        for each in files.problems():
            if each.prevents_restart:
                self._warnings.write(logging.ERROR, f"do not restart this node: {each.text}", now=self._now())

    def own_problems(self) -> tuple[FileProblem, ...]:
        return self._files.problems()

    def known_problems(self) -> tuple[FileProblem, ...]:
        """The problems of running nodes, for metrics. Those of other nodes may be as old as the previous call."""
        self._is_scraped = True
        answers = [self._answers[each] for each in sorted(self._others() & self._answers.keys())]
        return (*self._files.problems(), *[each for answer in answers for each in answer.problems])

    async def check(self, request: CheckNodeFiles, *, for_node: bool) -> CheckNodeFilesResponse:
        answers = {}
        if request.all_nodes or (request.compares and self._files.depends_on_peers):
            answers = await self.ask_others(compares=request.all_nodes and request.compares)
        own = self._files.problems()
        if not request.all_nodes and for_node:
            return CheckNodeFilesResponse(problems=own, trust=self._files.trust())
        told = answers if request.all_nodes else {}
        return CheckNodeFilesResponse(
            problems=(*own, *[each for answer in told.values() if answer for each in answer.problems]),
            silent=tuple([node_id for node_id, answer in told.items() if answer is None]),
        )

    async def ask_others(self, *, compares: bool = False) -> dict[NodeId, CheckNodeFilesResponse | None]:
        """None stands for a node that is silent."""
        others = sorted(self._others())
        answers = await self._ask(others, compares)
        self._asked = set(others)
        self._answers = {
            # The problems of a node that has stopped say nothing about its next process.
            each: last if each in answers else replace(last, problems=())
            for each in self._store.image.brokers
            if (last := answers.get(each) or self._answers.get(each))
        }
        self._files.compare_with({node_id: each.trust for node_id, each in self._answers.items()})
        return answers

    def _has_other_nodes(self) -> bool:
        """Whether a node has started, stopped or been unregistered since the last round, or has never answered."""
        others = self._others()
        return others != self._asked or not others <= self._answers.keys() <= self._store.image.brokers.keys()

    def _others(self) -> set[NodeId]:
        return set(self._store.image.active()) - {self._node_id}

    async def _ask(self, others: list[NodeId], compares: bool) -> dict[NodeId, CheckNodeFilesResponse | None]:
        # Responses on one connection keep their order, so a request that waits for others must not share it with them.
        wait_s, purpose = (2 * WAIT_S, "check files") if compares else (WAIT_S, "compare files")
        request = CheckNodeFiles(all_nodes=False, compares=compares)
        answers = await ask_nodes(self._peers, others, request, timeout_s=wait_s, purpose=purpose)
        return {each: answers.responses.get(each) for each in others}
