"""When a backup counts as behind."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.model.api.backup import DescribeBackupResponse
from raftkafka.model.api.tiers import DescribeTiersResponse, TierProblem
from raftkafka.model.risks import Assessment, RiskKind, StopVerdict

SOUND = Assessment(risks=(), by_node={1: ()})
FRESH = DescribeBackupResponse(is_enabled=True, interval_ms=10_000, complete_age_ms=60_000)


@pytest.mark.parametrize(
    "backup", [None, DescribeBackupResponse(), FRESH, replace(FRESH, interval_ms=3_600_000, complete_age_ms=7_200_000)]
)
def test_a_backup_that_is_off_or_on_time_is_no_risk(backup):
    assert SOUND.with_store(None, backup).healthy


@pytest.mark.parametrize(
    ("changes", "detail"),
    [
        ({"complete_age_ms": -1}, "there is no complete point"),
        ({"complete_age_ms": 600_000}, "the last complete point is 10 minutes old"),
        ({"is_enabled": False, "problem": "it is off"}, "the last complete point is 60.0 s old; it is off"),
        ({"problem": "t-0 has no leader"}, "the last complete point is 60.0 s old; t-0 has no leader"),
    ],
)
def test_a_late_backup_is_one_warning_that_lets_nodes_stop(changes, detail):
    tiers = DescribeTiersResponse(problems=(TierProblem(node_id=1, work="backup", text="no leader", age_ms=1),))
    found = SOUND.with_store(tiers, replace(FRESH, **changes))
    assert [(it.kind, it.kind.severity, it.detail) for it in found.risks] == [(RiskKind.BACKUP_OLD, "warning", detail)]
    assert found.verdict(1) is StopVerdict.SAFE


def test_the_problem_of_the_claim_is_shown_before_older_ones():
    waiting = TierProblem(node_id=1, work="upload", text="it waits", age_ms=9_000)
    refused = TierProblem(node_id=2, work="claim", text="it is refused", age_ms=1)
    (risk,) = SOUND.with_store(DescribeTiersResponse(problems=(waiting, refused))).risks
    assert risk.detail == "claim: it is refused"
