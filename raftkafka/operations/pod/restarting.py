"""Decides when a pod that a rollout has deleted may stop its node.

Kubernetes replaces pods from the highest ordinal down, without looking at the lower ones. Invariant: while the
cluster has a controller, a rollout stops no node whose verdict (`Assessment.verdict`) is to wait.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import NO_NODE
from raftkafka.model.risks import Assessment, Risk, RiskKind, StopVerdict
from raftkafka.operations.pod.stateful_set import Rollout

_TIMEOUT_MS: Final = 15_000
_TOGETHER_S: Final = 5.0


class Unanswered(NamedTuple):
    """The risks are unknown. `has_controller` says whether the node answered and named one."""

    reason: str
    has_controller: bool = False


class Hold(NamedTuple):
    """Why the node keeps running. A hold that `is_brief` may never end by itself, so the caller limits it."""

    reason: str
    is_brief: bool = False
    replace_first: int | None = None
    """The ordinal of a broken pod that the new template may mend."""


def ask_for_risks(settings_file: str) -> Assessment | Unanswered:
    from raftkafka.operations.admin_clients import client_as_node
    from raftkafka.operations.terminal.session import run

    async def ask() -> Assessment | Unanswered:
        has_controller = False
        try:
            async with client_as_node(settings_file, _TIMEOUT_MS)[1] as admin:
                has_controller = (await admin.describe_quorum()).leader_id != NO_NODE
                return await admin.describe_risks()
        except (RaftKafkaError, OSError) as error:
            return Unanswered(f"The risks are unknown: {error}", has_controller)

    return run(ask())


def is_rolled(node_id: int, rollout: Rollout) -> bool:
    """Whether a rollout may have deleted this pod. An eviction, a failed probe or an operator's deletion does not wait."""
    if (own := rollout.pods.get(node_id)) is None:
        return True
    if own.deleted_at is None:
        return False
    deletions = [each.deleted_at for each in rollout.pods.values() if each.deleted_at is not None]
    if len(deletions) == len(rollout.pods) == rollout.replicas and max(deletions) - min(deletions) <= _TOGETHER_S:
        return False
    # After a further change, such as `kubectl rollout undo`, the revisions no longer tell.
    if not rollout.is_observed or rollout.changed_at >= own.deleted_at:
        return True
    return node_id == max([ordinal for ordinal, pod in rollout.pods.items() if pod.is_outdated], default=None)


def hold(node_id: int, rollout: Rollout, answer: Assessment | Unanswered, *, voters: int) -> Hold | None:
    """None if the node may stop. `answer` must be newer than `rollout`, or a node could stop unseen between them."""
    # Of two pods that wait here, the lower one goes first. Pods that a scale-down removes go before both.
    unready = [
        ordinal
        for ordinal, pod in rollout.pods.items()
        if not pod.is_ready and not (node_id <= ordinal < rollout.replicas and pod.deleted_at is not None)
    ]
    if isinstance(answer, Unanswered):
        others_are_ready = not unready and len(rollout.pods) >= rollout.replicas
        return Hold(answer.reason, is_brief=others_are_ready or not answer.has_controller)
    risks, broken = answer.if_stops(node_id), _broken_pod(node_id, rollout, answer, unready)
    if answer.verdict(node_id) is StopVerdict.WAIT:
        # Without a controller, writes have stopped already, and this rollout may be the repair.
        return Hold(
            explained(each for each in risks if not each.lasting),
            is_brief=lacks_controller(answer),
            replace_first=broken,
        )
    # Such a node still counts as a replica, but is about to stop, or clients cannot find it yet.
    if running := _running(answer).intersection(unready):
        return Hold(f"The pod of node {min(running)} is starting or stopping.", replace_first=broken)
    if min(voters, rollout.replicas) >= 3 and any(each.kind is RiskKind.TOO_FEW_VOTERS for each in risks):
        return Hold("Another pod is about to get its vote.", is_brief=True)
    return None


def explained(risks: Iterable[Risk]) -> str:
    return " ".join(dict.fromkeys([text for each in risks for text in (each.summary, each.remedy)]))


def lacks_controller(answer: Assessment) -> bool:
    return any(each.kind is RiskKind.NO_CONTROLLER for each in answer.risks)


def _running(answer: Assessment) -> set[int]:
    down = {node for each in answer.risks if each.kind is RiskKind.NODE_DOWN for node in each.waits_for}
    return answer.by_node.keys() - down


def _broken_pod(node_id: int, rollout: Rollout, answer: Assessment, unready: list[int]) -> int | None:
    """An outdated pod that is not ready, and whose deletion stops nothing more."""
    stopping = {ordinal for ordinal, pod in rollout.pods.items() if pod.deleted_at is not None} & _running(answer)
    # A verdict holds for one stop at a time.
    if not rollout.is_observed or stopping - {node_id}:
        return None
    for ordinal in unready:
        pod = rollout.pods[ordinal]
        if pod.is_outdated and pod.deleted_at is None and answer.verdict(ordinal) is StopVerdict.SAFE:
            return ordinal
    return None
