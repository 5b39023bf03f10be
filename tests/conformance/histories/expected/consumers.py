"""The listed differences in groups with the consumer protocol (KIP-848), except those of migrations."""

from __future__ import annotations

from typing import Final

from tests.conformance.histories.client import Answer, about
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.predicting import Predictions, only, part, predicts
from tests.conformance.histories.expected.rosters import Roster, instances, with_row
from tests.conformance.histories.expected.targets import with_new_targets
from tests.conformance.histories.steps.regexes import CLOSED, INVALID_REGEXES

BEAT: Final = "ConsumerGroupHeartbeat"
_NO_GROUP: Final = {
    "error": "GROUP_ID_NOT_FOUND",
    "state": "",
    "topics": [],
    "targets": [],
    "assignments": [],
    "regexes": [],
}


def roster_of(found: Difference) -> Roster:
    return Roster(found.step.group, found.our_past)


def at_epoch(frame: Answer, epoch: int) -> Answer:
    return frame | {"group epoch": epoch, "group assignment_epoch": epoch}


def is_beat(found: Difference, move: str, kafkas_error: str = "NONE") -> bool:
    kafkas = found.kafkas_answer
    return found.step.move == move and "group epoch" in kafkas and kafkas["error"] == kafkas_error


def _has_new_targets(found: Difference, roster: Roster) -> bool:
    return found.kafkas_answer.get("group assignment_epoch") not in (None, roster.last.get("group assignment_epoch"))


def _as_in_kafkas_group(found: Difference, roster: Roster) -> Answer:
    return only(found, roster.answer(found.step, found.kafkas_answer))


def _targets_differ(found: Difference) -> bool:
    return found.kafkas_answer.get("group targets") not in (None, found.our_answer.get("group targets"))


@predicts(BEAT, "JoinGroup")
def other_targets(found: Difference) -> Predictions:
    kafkas = found.kafkas_answer
    has_choice = _targets_differ(found) and (kafkas["group assignor"] == "uniform" or kafkas["group unordered"] > 1)
    if has_choice and _has_new_targets(found, roster := roster_of(found)):
        yield from with_new_targets(found, roster, kafkas)


@predicts(BEAT, "JoinGroup")
def empty_subscription_empties_targets(found: Difference) -> Predictions:
    if _targets_differ(found):
        topics, targets = dict(found.kafkas_answer["group topics"]), dict(found.kafkas_answer["group targets"])
        is_wrong = not any(targets.values()) or any(targets[name] for name in topics if not topics[name])
        if is_wrong and not all(topics.values()) and _has_new_targets(found, roster := roster_of(found)):
            yield from with_new_targets(found, roster, found.kafkas_answer)


@predicts(BEAT)
def assignment_is_repeated(found: Difference) -> Predictions:
    if found.key == "is_told" and is_beat(found, "beat"):
        roster = roster_of(found)
        if not _is_behind(found, roster) and _as_in_kafkas_group(found, roster)["is_told"]:
            yield {"is_told": True}


@predicts(BEAT)
def revocation_waits_for_report(found: Difference) -> Predictions:
    """The member has not reported a partition that its target lacks, or that it was told to release."""
    if is_beat(found, "beat"):
        roster, name = roster_of(found), found.kafkas_answer["member"]
        unreported = roster.holdings[name].unreported - (roster.owned(found.step) or set())
        if unreported - (set(dict(found.kafkas_answer["group targets"])[name]) - roster.holdings[name].revoking):
            yield _as_in_kafkas_group(found, roster)


def _is_behind(found: Difference, roster: Roster) -> bool:
    """The member sends its previous epoch, and lists no subscribed partition that it has lost."""
    name = roster.sender(found.step)
    holding = roster.holdings[name]
    if not roster.sent_epoch(found.step) == holding.previous < holding.epoch:
        return False
    return not ((roster.owned(found.step) or set()) - holding.assigned) & roster.subscribed(roster.last, name)


def _accepted(found: Difference, roster: Roster) -> Predictions:
    """Kafka has refused a member's heartbeat, so its description lacks what the heartbeat changes."""
    step, name, old = found.step, roster.sender(found.step), found.kafkas_answer
    if step.version and step.regex in INVALID_REGEXES:
        yield old | {"error": "INVALID_REGULAR_EXPRESSION"}
        return
    _, instance, rack, *client = dict(old["group members"])[name]
    frame = with_row(old, "group members", name, [1, instance, step.rack or rack, *client])
    is_full = step.is_full or step.move == "join"
    topics = roster.clients[step.member].topics if step.topics is None and is_full else step.topics
    if topics is not None and step.lacks != "subscribed_topic_names":
        frame = with_row(frame, "group topics", name, sorted(set(topics.split())))
    frame |= {"error": "NONE", "member": name, "group assignor": step.assignor or old["group assignor"]}
    is_pending = old["group state"] == "Assigning"
    is_changed = any(frame[key] != old[key] for key in ("group topics", "group assignor"))
    if is_changed or is_pending or roster.has_changed_topic:
        yield from with_new_targets(found, roster, at_epoch(frame, old["group epoch"] + (is_changed or not is_pending)))
    else:
        yield roster.answer(step, frame)


def _after_lost_response(found: Difference) -> Predictions:
    if is_beat(found, "beat", "FENCED_MEMBER_EPOCH") and _is_behind(found, roster := roster_of(found)):
        yield from _accepted(found, roster)
    elif is_beat(found, "beat") and _is_behind(found, roster := roster_of(found)):
        yield _as_in_kafkas_group(found, roster)


def _leaves_same_state(found: Difference, answer: Answer) -> bool:
    kafkas = found.kafkas_answer
    is_same_share = kafkas.get("assignment") in (None, answer.get("assignment"))
    return is_same_share and part(answer, "group ", "unreported") == part(kafkas, "group ", "unreported")


@predicts(BEAT)
def previous_epoch_is_answered(found: Difference) -> Predictions:
    return (each for each in _after_lost_response(found) if _leaves_same_state(found, each))


@predicts(BEAT)
def previous_epoch_moves_no_member(found: Difference) -> Predictions:
    return (each for each in _after_lost_response(found) if not _leaves_same_state(found, each))


@predicts(BEAT)
def repeated_static_join(found: Difference) -> Predictions:
    if is_beat(found, "join", "UNRELEASED_INSTANCE_ID"):
        roster = roster_of(found)
        if instances(roster.last).get(roster.sender(found.step)) == found.step.instance:
            yield from _accepted(found, roster)


def _joins_with_other_instance(found: Difference, roster: Roster) -> bool:
    instance, member = found.step.instance, found.kafkas_answer.get("member") or roster.sender(found.step)
    return instance is not None and instances(roster.last).get(member, instance) != instance


@predicts(BEAT)
def member_becomes_static(found: Difference) -> Predictions:
    if is_beat(found, "join") and _joins_with_other_instance(found, roster := roster_of(found)):
        is_free = found.step.instance not in instances(roster.last).values()
        yield from [_as_in_kafkas_group(found, roster)] if is_free else []


@predicts(BEAT)
def join_as_two_members(found: Difference) -> Predictions:
    """Kafka accepts the join, unless it then finds an invalid regex."""
    is_join = is_beat(found, "join") or is_beat(found, "join", "INVALID_REGULAR_EXPRESSION")
    if is_join and _joins_with_other_instance(found, roster := roster_of(found)):
        unchanged = part(roster.last, "group ", "waiting", "unreported")
        if found.step.instance in instances(roster.last).values():
            yield only(found, unchanged | {"error": "UNRELEASED_INSTANCE_ID"})


@predicts(BEAT)
def regex_is_refused(found: Difference) -> Predictions:
    if found.step.regex in ("nested repeats", "very long") and found.kafkas_answer["error"] == "NONE":
        yield only(found, {"error": "INVALID_REGULAR_EXPRESSION"} | about("joined", _NO_GROUP))


@predicts(BEAT)
def long_string_is_answered(found: Difference) -> Predictions:
    if found.step.regex == "longer than a string" and found.kafkas == CLOSED:
        yield {"error": "INVALID_REGULAR_EXPRESSION"}
        if not found.step.by_operator and any(step.by_operator and step.area == "topics" for step in found.history):
            yield {"error": "GROUP_AUTHORIZATION_FAILED"}
