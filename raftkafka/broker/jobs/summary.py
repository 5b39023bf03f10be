"""Sums up a node's table of problems, for DescribeProblems and for the metrics.

Invariant: the size of a summary does not depend on the number of partitions, groups or links that fail.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.broker.jobs.problems import Problem, Problems, Symptom
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.problems import NodeProblem
from raftkafka.model.ids import NodeId
from raftkafka.model.listing import some
from raftkafka.model.risks import Action
from raftkafka.model.slices import sliced

ROWS_PER_SYMPTOM: Final = 3
"""A kind of task gets this many rows for each symptom. If it has more causes, the last row counts all the others."""
SUBJECTS_MAX: Final = 3
CAUSES_MAX: Final = 3
SUBJECT_CHARS_MAX: Final = 300
CAUSE_CHARS_MAX: Final = 1_000

HIDDEN_CAUSE: Final = "the cause is in the node's log, and is shown to users with ALTER on the cluster"
OTHER_CAUSES: Final = "various other causes; see the node's log"

_Causes = tuple[str, ...]


def summarize(problems: Problems, node_id: NodeId, *, with_names: bool) -> tuple[NodeProblem, ...]:
    """One row for the problems that share their kind, symptom and cause. May pause.

    Without `with_names`, no row names a topic, group, transactional id or host.
    """
    by_symptom: dict[tuple[TaskKind, Symptom], dict[_Causes, list[Problem]]] = {}
    for problem in sliced(problems.current()):
        by_cause = by_symptom.setdefault((problem.key.kind, problem.key.symptom), {})
        by_cause.setdefault(_causes_of(problem, with_names=with_names), []).append(problem)

    now = problems.now()
    return tuple(
        [
            _row(node_id, causes, alike, now=now, with_names=with_names)
            for by_cause in sliced(by_symptom.values())
            for causes, alike in _limited(by_cause)
        ]
    )


def _causes_of(problem: Problem, *, with_names: bool) -> _Causes:
    """The runner words the causes of stalls and exceptions without names. An error's cause is free text."""
    if problem.key.symptom is Symptom.ERROR and not with_names:
        return (HIDDEN_CAUSE,)
    return problem.causes


def _limited(by_cause: dict[_Causes, list[Problem]]) -> list[tuple[_Causes, list[Problem]]]:
    """Keep the oldest causes, and join the others. May pause."""
    rows = list(by_cause.items())
    if len(rows) <= ROWS_PER_SYMPTOM:
        return rows
    kept = rows[: ROWS_PER_SYMPTOM - 1]
    others = [problem for _, alike in sliced(rows[len(kept) :]) for problem in alike]
    return [*kept, ((OTHER_CAUSES,), others)]


def _row(node_id: NodeId, causes: _Causes, alike: Sequence[Problem], *, now: float, with_names: bool) -> NodeProblem:
    """The oldest of the problems comes first in `alike`."""
    oldest = alike[0]
    subjects = []
    if with_names:
        subjects = [each.key.subject for each in alike[:SUBJECTS_MAX] if each.key.subject is not None]
    action = oldest.key.kind.remedy
    if oldest.key.symptom is Symptom.EXCEPTION:
        action = Action.REPORT_BUG
    return NodeProblem(
        node_id=node_id,
        task=oldest.key.kind.value,
        symptom=oldest.key.symptom.value,
        subjects=tuple([_shortened(str(each), SUBJECT_CHARS_MAX) for each in subjects]),
        count=len(alike),
        cause=_shortened(some(causes, CAUSES_MAX, separator="; "), CAUSE_CHARS_MAX),
        age_ms=max(0, int((now - oldest.since) * 1000)),
        action=action.value,
    )


def _shortened(text: str, chars_max: int) -> str:
    """A path may contain bytes that are not UTF-8, and must not keep the whole response from being encoded."""
    if len(text) > chars_max:
        text = text[:chars_max] + "..."
    return text.encode(errors="replace").decode()
