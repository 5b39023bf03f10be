"""Recognizes the listed differences in groups with the consumer protocol (KIP-848)."""

from __future__ import annotations

from itertools import chain, pairwise
from typing import Any

from tests.histories.client import Answer
from tests.histories.difference import Difference
from tests.histories.steps.regexes import CLOSED, INVALID_REGEXES, TRIED_REGEXES


def _is_beat(found: Difference) -> bool:
    return found.step.api == "ConsumerGroupHeartbeat" and found.step.regex not in TRIED_REGEXES


def _errors(found: Difference) -> tuple[Any, Any]:
    return found.our_answers[-1].get("error"), found.kafkas_answers[-1].get("error")


def _if_accepted(found: Difference) -> str:
    """The error of a heartbeat whose member and epoch are accepted. Version 0 carries no regex."""
    return "INVALID_REGULAR_EXPRESSION" if found.step.version and found.step.regex in INVALID_REGEXES else "NONE"


def _group_before(found: Difference) -> Answer:
    """The last earlier answer that describes the step's group."""
    group = getattr(found.step, "group", None)
    earlier = [answer for step, answer in found.before if "group state" in answer and step.group == group]
    return earlier[-1] if earlier else {}


def other_targets(found: Difference) -> bool:
    """The same partitions are assigned, and at least as evenly."""
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    if found.field == "error" or "group targets" not in ours.keys() & kafkas.keys():
        return False
    if ours["group targets"] == kafkas["group targets"] or ours["group epoch"] != kafkas["group epoch"]:
        return False
    one, other = ([places for _, places in each["group targets"]] for each in (ours, kafkas))
    has_choice = kafkas["group assignor"] == "uniform" or kafkas["group unordered"] > 1
    is_even = max(map(len, one)) <= max(map(len, other)) or kafkas["group assignor"] == "range"
    return has_choice and is_even and sorted(chain(*one)) == sorted(chain(*other))


def empty_subscription_empties_targets(found: Difference) -> bool:
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    if len(set(_errors(found))) > 1 or not ours.get("group targets") or not kafkas.get("group targets"):
        return False
    if ours["group targets"] == kafkas["group targets"]:
        return False
    topics, targets = dict(kafkas["group topics"]), dict(kafkas["group targets"])
    is_wrong = not any(targets.values()) or any(targets[name] for name in topics if not topics[name])
    return any(topics.values()) and not all(topics.values()) and is_wrong


def assignment_is_repeated(found: Difference) -> bool:
    if not _is_beat(found) or (found.key, found.ours, found.kafkas) != ("is_told", True, False):
        return False
    answer = found.kafkas_answers[-1]
    return found.step.member in answer.get("unreported", ()) or "second error" in answer


def revocation_waits_for_report(found: Difference) -> bool:
    """The member has not reported its last assignment, and keeps a part of it that Kafka takes away."""
    if not _is_beat(found) or _errors(found) != ("NONE", "NONE"):
        return False
    ours, kafkas = (
        {*answer["assignment"], *dict(answer.get("group assignments", ())).get(answer["member"], ())}
        for answer in (found.our_answers[-1], found.kafkas_answers[-1])
    )
    return found.step.member in _group_before(found).get("unreported", ()) and bool(ours - kafkas)


def revocation_is_not_extended(found: Difference) -> bool:
    """The member has changed its subscription while it owed a release, and keeps its assignment for now."""
    if not _is_beat(found) or _errors(found) != ("NONE", "NONE") or found.key != "assignment":
        return False
    answer, before = found.our_answers[-1], _group_before(found)
    member = answer["member"]
    if [member, answer["epoch"]] not in before.get("group epochs", ()) or answer["epoch"] == answer["group epoch"]:
        return False
    names = dict(answer["group topics"])[member]
    owes = {*found.ours} < {*dict(before["group assignments"])[member]}
    return owes and found.kafkas == [each for each in found.ours if each.partition("/")[0].rstrip("'") in names]


def _is_behind(found: Difference) -> bool:
    return _is_beat(found) and found.step.move == "beat" and (found.step.is_behind or found.step.generation_shift < 0)


def previous_epoch_is_answered(found: Difference) -> bool:
    if not _is_behind(found) or found.key.startswith("group "):
        return False
    lacks_list = found.step.owns is None or found.step.lacks == "topic_partitions"
    is_repeated = (found.key, found.ours, found.kafkas) == ("is_told", True, False)
    is_fenced = _errors(found) == (_if_accepted(found), "FENCED_MEMBER_EPOCH")
    return is_repeated or (is_fenced and (lacks_list or _may_list_other_topics(found)))


def _may_list_other_topics(found: Difference) -> bool:
    """Whether the owned list can have a topic that is deleted, or that the member does not subscribe to."""
    if found.step.owns == "all":
        names = dict(_group_before(found).get("group topics", ())).get(found.our_answers[-1]["member"], ())
        return "t" not in names or any(step.api == "DeleteTopics" for step, _ in found.before)
    return found.step.owns == "reported" and any(
        step.api == "DeleteTopics" or (step.api == found.step.api and (step.topics, step.regex) != (None, None))
        for step, _ in found.before
    )


def previous_epoch_moves_no_member(found: Difference) -> bool:
    """The member stays where it was. Without an owned list, Kafka has not taken the heartbeat's other fields either."""
    if not _is_behind(found) or _errors(found) not in (("NONE", "NONE"), ("NONE", "FENCED_MEMBER_EPOCH")):
        return False
    ours, before = found.our_answers[-1], _group_before(found)
    return [ours["member"], ours["epoch"]] in before["group epochs"]


def topic_change_shares_an_epoch(found: Difference) -> bool:
    """A topic has changed since the group was last seen, without a target for its epoch."""
    epochs = [each[-1].get("group epoch") for each in (found.our_answers, found.kafkas_answers)]
    before = _group_before(found)
    if (
        found.field == "error"
        or None in epochs
        or epochs[0] + 1 != epochs[1]
        or before.get("group state") != "Assigning"
    ):
        return False
    first = next(
        at
        for at, (step, answer) in enumerate(found.before)
        if answer.get("group epoch") == before["group epoch"] and step.group == found.step.group
    )
    return any(step.area == "topics" for step in found.history[first:])


def upgrade_keeps_owned_partitions(found: Difference) -> bool:
    """A cooperative member has joined before, and the classic members hold more than in Kafka."""
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    if not _is_beat(found) or _errors(found) != ("NONE", "NONE") or "group epoch" in _group_before(found):
        return False
    one, other = (
        {place for name, places in each["group assignments"] if name != each["member"] for place in places}
        for each in (ours, kafkas)
    )
    is_cooperative = any(step.api == "JoinGroup" and step.keeps for step in found.history)
    return is_cooperative and one > other


def upgrade_computes_a_target(found: Difference) -> bool:
    """Kafka has kept the classic group's generation and assignment, which was unfinished or has other partitions."""
    before, ours, kafkas = _group_before(found), found.our_answers[-1], found.kafkas_answers[-1]
    if _is_beat(found) and _errors(found) == ("NONE", "UNKNOWN_SERVER_ERROR"):
        return before.get("group state") == "PreparingRebalance"
    if not _is_beat(found) or _errors(found) != ("NONE", "NONE") or "group epoch" in before:
        return False
    if not before.get("group members") or ours["group epoch"] != kafkas["group epoch"] + 1:
        return False
    one, other = (sorted([place for _, places in each["group targets"] for place in places]) for each in (ours, kafkas))
    return before["group state"] != "Stable" or one != other


def refused_upgrade_releases_nothing(found: Difference) -> bool:
    if not _is_beat(found) or found.step.move != "join" or len(set(_errors(found))) > 1 or "NONE" in _errors(found):
        return False
    return (found.field, found.ours, found.kafkas) == ("error", None, "REBALANCE_IN_PROGRESS")


def repeated_static_join(found: Difference) -> bool:
    if not _is_beat(found) or _errors(found) != (_if_accepted(found), "UNRELEASED_INSTANCE_ID"):
        return False
    holders = [name for name, details in _group_before(found)["group members"] if details[1] == found.step.instance]
    return holders == [found.our_answers[-1].get("member", found.step.group + found.step.member)]


def member_becomes_static(found: Difference) -> bool:
    """A member joins again under its id with a new instance id, and gets back partitions that Kafka withholds."""
    if not _is_beat(found) or found.step.move != "join" or _errors(found) != ("NONE", "NONE"):
        return False
    ours, kafkas, before = found.our_answers[-1], found.kafkas_answers[-1], _group_before(found)
    details = dict(before["group members"]).get(ours["member"]) if "group epoch" in before else None
    if details is None or found.step.instance in (None, details[1]):
        return False
    more = {*ours["assignment"]} - {*kafkas["assignment"]}
    return bool(more) and more <= {*dict(before["group assignments"])[ours["member"]]}


def join_as_two_members(found: Difference) -> bool:
    """Kafka has merged the member with this id and the one with this instance id."""
    if not _is_beat(found) or _errors(found) != ("UNRELEASED_INSTANCE_ID", "NONE") or found.step.move != "join":
        return False
    return len(found.kafkas_answers[-1]["group members"]) < len(found.our_answers[-1]["group members"])


def assignments_after_downgrade(found: Difference) -> bool:
    """The members are the same, and some had not reached their targets."""
    before = _group_before(found)
    if found.key != "group members" or "group epoch" not in before or "group epoch" in found.kafkas_answers[-1]:
        return False
    ours, kafkas = ([line.partition("[")[0] for line in each] for each in (found.ours, found.kafkas))
    return ours == kafkas and before["group assignments"] != before["group targets"]


def refused_join_keeps_empty_group(found: Difference) -> bool:
    before, ours, kafkas = _group_before(found), found.our_answers[-1], found.kafkas_answers[-1]
    was_empty = found.step.api == "JoinGroup" and "group epoch" in before and before["group state"] == "Empty"
    is_replaced = "group epoch" not in kafkas and kafkas.get("group state") in ("Dead", "Empty")
    is_kept = ours.get("group epoch") == before.get("group epoch") and is_replaced
    return was_empty and is_kept and found.key.startswith("group ") and "UNKNOWN_MEMBER_ID" in ours.values()


def downgrade_rebalances(found: Difference) -> bool:
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    is_downgrade = found.step.api == "JoinGroup" and "group epoch" in _group_before(found)
    if not is_downgrade:
        return False
    if "group epoch" in kafkas and "group epoch" not in ours:
        return {member_type for _, (member_type, *_) in kafkas["group members"]} == {0}
    states = ours.get("group state"), kafkas.get("group state")
    before = _group_before(found)
    replaced = [name for name, details in before["group members"] if details[1] and details[1] == found.step.instance]
    keeps_epoch = any(name in replaced and epoch == found.kafkas for name, epoch in before["group epochs"])
    is_older = found.field == "generation" and (found.kafkas == 0 or (keeps_epoch and found.ours > found.kafkas))
    differs = states == ("PreparingRebalance", "Stable") or is_older
    return differs and "group epoch" not in kafkas


def leader_after_downgrade(found: Difference) -> bool:
    """The group had several members when it became classic."""
    if found.field != "leader" and not (found.key.endswith("JoinGroup members") and [] in (found.ours, found.kafkas)):
        return False
    seen = [
        answer
        for step, answer in zip(found.history, found.kafkas_answers, strict=True)
        if "group state" in answer and step.group == found.step.group
    ]
    return any(
        "group epoch" in one and "group epoch" not in other and len(other["group members"]) > 1
        for one, other in pairwise(seen)
    )


def regex_is_refused(found: Difference) -> bool:
    if found.step.api != "ConsumerGroupHeartbeat" or found.our_answers[-1].get("error") != "INVALID_REGULAR_EXPRESSION":
        return False
    return found.step.regex in ("nested repeats", "very long") and _errors(found)[1] == "NONE"


def long_string_is_answered(found: Difference) -> bool:
    is_long = found.step.api == "ConsumerGroupHeartbeat" and found.step.regex == "longer than a string"
    refusals = ("INVALID_REGULAR_EXPRESSION", "GROUP_AUTHORIZATION_FAILED")
    return is_long and found.key == "error" and found.kafkas == CLOSED and found.ours in refusals
