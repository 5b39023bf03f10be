"""The listed differences when a classic group becomes a consumer group (an upgrade), or the reverse (a downgrade)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain, pairwise
from typing import Any, Final

from tests.conformance.histories.client import Answer, about
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.consumers import BEAT, at_epoch, is_beat, roster_of
from tests.conformance.histories.expected.logs import topic_of
from tests.conformance.histories.expected.predicting import Predictions, only, part, predicts
from tests.conformance.histories.expected.rosters import Roster, own_join, places_in, unique, with_row
from tests.conformance.histories.expected.targets import possible_targets, with_new_targets
from tests.conformance.histories.step import Step

_CLIENT: Final = ("histories", "/127.0.0.1")


def _is_classic(answer: Answer) -> bool:
    return "group epoch" not in answer and bool(answer.get("group members"))


def _labeled(roster: Roster, places: Iterable[str]) -> list[str]:
    """A classic member names its partitions. Those of deleted topics are dropped."""
    return [roster.logs.labeled(each) for each in places if roster.logs.places(topic_of(each))]


def _with_claims(roster: Roster, frame: Answer) -> Answer:
    """Each classic member also holds the partitions that it has listed as owned, unless they are assigned."""
    assigned = set(chain(*map(places_in, roster.last["group members"])))
    rows = []
    for (name, places), (_, details) in zip(frame["group assignments"], frame["group members"], strict=True):
        _, owned = roster.joins[unique(name, details[1])] if details[0] == 0 else (None, [])
        rows.append([name, sorted({*places, *_labeled(roster, set(owned) - assigned)})])
    return frame | {"group assignments": rows}


@predicts(BEAT)
def upgrade_keeps_owned_partitions(found: Difference) -> Predictions:
    if is_beat(found, "join") and _is_classic((roster := roster_of(found)).last):
        frame = _with_claims(roster, found.kafkas_answer)
        yield from with_new_targets(found, roster, frame) if frame != found.kafkas_answer else ()


@predicts(BEAT)
def upgrade_computes_a_target(found: Difference) -> Predictions:
    """Kafka has failed, or has kept the generation of a group whose assignment is unfinished or has other partitions."""
    roster, kafkas = roster_of(found), found.kafkas_answer
    if found.step.move != "join" or not _is_classic(roster.last):
        return
    if kafkas["error"] == "UNKNOWN_SERVER_ERROR" and _kafka_cannot_upgrade(found.step, roster):
        frame = _upgraded(found, roster)
    elif is_beat(found, "join") and kafkas["group epoch"] == max(roster.generation, 1):
        frame, targets = kafkas, dict(kafkas["group targets"])
        subscribed = set(chain(*[roster.subscribed(frame, name) for name in targets]))
        if roster.last["group state"] == "Stable" and set(chain(*targets.values())) == subscribed:
            return
    else:
        return
    yield from with_new_targets(found, roster, at_epoch(_with_claims(roster, frame), frame["group epoch"] + 1))


def _kafka_cannot_upgrade(step: Any, roster: Roster) -> bool:
    """A waiting member may lack the last protocol. Kafka's `uniform` fails on a partition that its topic does not have."""
    assigned = _labeled(roster, chain(*map(places_in, roster.last["group members"])))
    has_excess = not all(map(roster.logs.exists, assigned))
    return roster.last["group state"] == "PreparingRebalance" or (step.assignor == "uniform" and has_excess)


def _upgraded(found: Difference, roster: Roster) -> Answer:
    """The frame of the classic members and the new one, where Kafka has none."""
    step, own = found.step, roster.sender(found.step)
    topics = roster.clients[step.member].topics if step.topics is None else step.topics
    rows = [(own, [1, step.instance, step.rack, *_CLIENT], sorted(set(topics.split())), [], "", roster.generation)]
    for line in roster.last["group members"]:
        name, instance, *_ = line.split()
        if instance != step.instance and name != own:
            join, _ = roster.joins[unique(name, instance)]
            details = [0, None if instance == "None" else instance, None, *_CLIENT]
            rows.append((name, details, [join.topic], _labeled(roster, places_in(line)), "", roster.generation))
    rows.sort(key=lambda row: (row[0], row[1][1] or ""))
    keys = ("members", "topics", "assignments", "regexes", "epochs")
    group = {key: [[name, values[at]] for name, *values in rows] for at, key in enumerate(keys)}
    group |= {"error": "NONE", "epoch": roster.generation, "assignor": step.assignor or "range"}
    group["unordered"] = sum(row[1][:2] == [0, None] for row in rows)
    released = {key: code for key, code in found.kafkas_answer.items() if key[0].isdigit()}
    return released | {"error": "NONE", "member": own, "waiting": 0} | about("group", group)


def _is_refused_join(step: Step, kafkas: Answer) -> bool:
    return step.api == "JoinGroup" and kafkas.get(f"{own_join(step, kafkas)} error") == "UNKNOWN_MEMBER_ID"


def drops_group_unseen(step: Step, kafkas: Answer) -> bool:
    """Kafka has dropped an empty group for a refused join, but describes it until its coordinator next writes."""
    return "group epoch" in kafkas and kafkas["group state"] == "Empty" and _is_refused_join(step, kafkas)


@predicts("JoinGroup")
def refused_join_keeps_empty_group(found: Difference) -> Predictions:
    before, kafkas = roster_of(found).last, found.kafkas_answer
    was_empty = "group epoch" in before and before["group state"] == "Empty"
    if was_empty and "group epoch" not in kafkas and _is_refused_join(found.step, kafkas):
        yield dict.fromkeys(part(kafkas, "group ")) | part(before, "group ", "unreported")


def _classic_members(roster: Roster, members: list[tuple[str, str | None]]) -> Iterator[list[str]]:
    """The members of the classic group, with the partitions that they held and the versions of their subscriptions."""
    rows = list(zip(roster.last["group members"], roster.last["group assignments"], strict=True))
    for joins in roster.possible_joins(members):
        lines, shown = [], defaultdict(list)
        for (name, details), (_, places) in rows:
            shown[unique(name, details[1])].append(places)
        for (name, instance), join in zip(members, joins, strict=True):
            left = shown[unique(name, instance)]
            held = left.pop() if name == "?" and left else roster.holdings[name].assigned
            places = sorted([each.replace("'", "") for each in held if roster.logs.has_topic(each)])
            lines.append(f"{name} {instance} v{int(join.keeps)} {places}")
        yield sorted(lines)


@predicts(BEAT, "LeaveGroup")
def assignments_after_downgrade(found: Difference) -> Predictions:
    if found.key == "group members" and _is_classic(found.kafkas_answer):
        roster = roster_of(found)
        if "group epoch" in roster.last:
            members = [(name, instance) for name, instance, *_ in map(str.split, found.kafkas)]
            yield from ({found.key: lines} for lines in _classic_members(roster, members))


@predicts("JoinGroup")
def downgrade_rebalances(found: Difference) -> Predictions:
    """The join replaces the last member with the consumer protocol. It is served as in a consumer group, which then
    becomes classic.
    """
    step, kafkas, before = found.step, found.kafkas_answer, roster_of(found).last
    join = own_join(step, kafkas)
    if "group epoch" not in before or kafkas.get(f"{join} error") != "NONE":
        return
    own, instance = kafkas[f"{join} member"], step.instance if step.version >= 5 else None
    consumers = [(name, details[1]) for name, details in before["group members"] if details[0] == 1]
    if len(consumers) != 1 or not (consumers[0][0] == own or (instance and consumers[0][1] == instance)):
        return
    for frame in _frames_of_replacement(found, consumers[0][0], own):
        roster = roster_of(found)
        generation = roster.answer(step, part(kafkas, join) | frame)[f"{join} generation"]
        roster.joins[own] = step, []
        response = part(kafkas, join, "waiting") | {f"{join} generation": generation}
        group = {"error": "NONE", "state": "PreparingRebalance", "type": "consumer", "protocol": ""}
        for lines in _classic_members(roster, [(name, details[1]) for name, details in frame["group members"]]):
            yield only(found, response | about("group", group | {"members": lines}))


def _frames_of_replacement(found: Difference, old: str, new: str) -> Predictions:
    """No answer shows the targets of this moment, so there is a frame for each result of the assignor."""
    roster = roster_of(found)
    before = part(roster.last, "group ")
    frame = with_row(before, "group topics", old, [found.step.topic])
    is_changed = frame != before
    is_pending = before["group state"] == "Assigning"
    frame = {
        key: [[new if name == old else name, value] for name, value in rows] if isinstance(rows, list) else rows
        for key, rows in frame.items()
    }
    if is_changed or is_pending or roster.has_changed_topic:
        frame = at_epoch(frame, before["group epoch"] + (is_changed or not is_pending))
        yield from (frame | {"group targets": rows} for rows in possible_targets(roster, frame))
    else:
        yield frame


@predicts("JoinGroup", "LeaveGroup")
def leader_after_downgrade(found: Difference) -> Predictions:
    """The first rebalance after a downgrade ends. All responses name one leader, and only its own lists the members."""
    kafkas, is_open = found.kafkas_answer, False
    seen = [answer for step, answer in found.before if "group state" in answer and step.group == found.step.group]
    for one, other in pairwise(seen):
        is_open = other["group state"] == "PreparingRebalance" and (is_open or "group epoch" in one)
    joins = [key.removesuffix(" leader") for key in kafkas if key.endswith(" leader")]
    members = [" ".join(line.split()[:2]) for line in kafkas["group members"]] if is_open and joins else []
    # The leader's response may list a member whose id the client learns only in this step.
    members = next(filter(None, [members and kafkas[f"{each} members"] for each in joins]), members)
    for leader, _ in map(str.split, members):
        yield {f"{each} leader": leader for each in joins} | {
            f"{each} members": members if kafkas[f"{each} member"] == leader else [] for each in joins
        }
