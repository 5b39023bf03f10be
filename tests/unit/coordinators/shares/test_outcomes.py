"""The counts by share group stay bounded, whatever group ids the clients choose."""

from __future__ import annotations

from raftkafka.coordinators.shares.outcomes import KEPT_S, OTHERS, Outcomes
from raftkafka.ports.probe import GROUP_ID_MAX_CHARS, SHARE_GROUPS_MAX


def test_groups_beyond_the_limit_are_counted_together():
    outcomes = Outcomes()
    for name in [*map(str, range(SHARE_GROUPS_MAX + 3)), "0"]:
        outcomes.of(name)["accepted"] += 1
    assert len(outcomes.by_group) == SHARE_GROUPS_MAX + 1
    assert [outcomes.by_group[name]["accepted"] for name in ("0", OTHERS)] == [2, 3]
    assert outcomes.total() == {"accepted": SHARE_GROUPS_MAX + 4}


def test_a_long_id_becomes_no_label():
    outcomes = Outcomes()
    outcomes.of("x" * (GROUP_ID_MAX_CHARS + 1))
    assert list(outcomes.by_group) == [OTHERS]


def test_counts_outlive_their_group_for_a_while():
    outcomes = Outcomes()
    outcomes.of("nothing counted")
    for name in ("busy", "gone", "back"):
        outcomes.of(name)["rejected"] += 1
    outcomes.tidy({"busy"}, 0)
    assert list(outcomes.by_group) == ["busy", "gone", "back"]
    outcomes.of("back")
    outcomes.tidy({"busy"}, KEPT_S + 1)
    assert list(outcomes.by_group) == ["busy", "back"]
