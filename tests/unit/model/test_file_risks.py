"""What the files of nodes mean for the health and for stopping a node."""

from __future__ import annotations

import pytest

from raftkafka.model.api.node_files import CheckNodeFilesResponse, FileProblem
from raftkafka.model.risks import Action, Assessment, Risk, RiskKind

DOWN = Risk(kind=RiskKind.NODE_DOWN, action=Action.START_NODES, waits_for=(3,))


def problem(*, prevents_restart):
    return CheckNodeFilesResponse(problems=(FileProblem(node_id=2, text="why", prevents_restart=prevents_restart),))


@pytest.mark.parametrize(
    ("files", "kinds", "verdicts"),
    [
        (CheckNodeFilesResponse(silent=(3,)), ["node_down"], ["safe", "safe", "safe"]),
        (problem(prevents_restart=True), ["cannot_restart", "node_down"], ["safe", "lasting", "safe"]),
        (problem(prevents_restart=False), ["node_down", "renewal_refused"], ["safe", "safe", "safe"]),
        (CheckNodeFilesResponse(silent=(2,)), ["node_down", "files_unchecked"], ["safe", "wait", "safe"]),
        (None, ["node_down", "files_unchecked"], ["wait", "wait", "safe"]),
    ],
)
def test_only_a_node_that_is_known_to_return_may_stop(files, kinds, verdicts):
    found = Assessment(risks=(DOWN,), by_node={1: (), 2: (), 3: ()}).with_files(files)
    assert [each.kind for each in found.risks] == kinds
    assert [found.verdict(node) for node in (1, 2, 3)] == verdicts
    assert all("{" not in each.summary + each.remedy for each in found.risks)
