"""The coordinator's assignors on random groups, with those of Kafka's coordinator as the judge."""

import pytest

from raftkafka.coordinators.rules.groups.consumer.assignors import assign
from tests.conformance.java_judge import needs_java, verdicts
from tests.support.groups.group_shapes import flat, moved, random_group, squares

pytestmark = [pytest.mark.nightly, *needs_java]

GROUPS = 1_500
KINDS = {"range": ("range", (1, 2, 5)), "equal": ("uniform", (1,)), "different": ("uniform", (2, 3, 5, 12))}


def question(name, members, counts):
    def pairs(found):
        return " ".join([f"{int.from_bytes(topic)}:{number}" for topic, number in found])

    fields = [name, pairs(counts.items())]
    for each in members:
        topics = " ".join([str(int.from_bytes(topic)) for topic in each.topics])
        fields += [each.member_id, each.instance_id or "", topics, pairs(flat(each.target))]
    return fields


def target_in(answer):
    target = {}
    for topic, index in [map(int, pair.split(":")) for pair in answer.split()]:
        target.setdefault(topic.to_bytes(16), set()).add(index)
    return target


@pytest.fixture(scope="module")
def results():
    """For each kind of group: the members, our targets and Kafka's."""
    groups = [
        (kind, name, *random_group(seed, subscriptions=subscriptions[seed % len(subscriptions)]))
        for kind, (name, subscriptions) in KINDS.items()
        for seed in range(GROUPS)
    ]
    answers = verdicts("AssignorJudge", [question(*group[1:]) for group in groups])
    found = {kind: [] for kind in KINDS}
    for (kind, name, members, counts), answer in zip(groups, answers, strict=True):
        found[kind].append((members, assign(name, members, counts), [target_in(each) for each in answer]))
    return found


def test_range_gives_kafkas_result(results):
    for members, ours, theirs in results["range"]:
        assert ours == theirs, members


def test_uniform_with_equal_subscriptions_has_kafkas_balance_and_moves_no_more(results):
    for members, ours, theirs in results["equal"]:
        assert squares(ours) == squares(theirs), members
        assert moved(members, ours) <= moved(members, theirs), members


def test_uniform_with_different_subscriptions_is_as_balanced_and_sticky_as_kafkas(results):
    # Both stop where no single move helps, so either may win in one group.
    found = results["different"]
    balance = [(squares(ours), squares(theirs)) for _, ours, theirs in found]
    moves = [(moved(members, ours), moved(members, theirs)) for members, ours, theirs in found]
    for name, pairs, margin in [("balance", balance, 1.001), ("moves", moves, 1)]:
        ours, theirs = map(sum, zip(*pairs, strict=True))
        better, worse = sum(a < b for a, b in pairs), sum(a > b for a, b in pairs)
        print(f"{name}: {ours} against Kafka's {theirs}; better in {better} of {len(pairs)} groups, worse in {worse}")
        assert ours <= theirs * margin
        assert worse <= len(pairs) / 20
