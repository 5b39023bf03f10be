"""The listed difference in added partitions, with a model of where the groups have offsets."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from tests.conformance.histories.client import Answer, about
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.logs import Logs, topic_of
from tests.conformance.histories.expected.predicting import Predictions, predicts


class Offsets:
    """The places in which one group has an offset. `starts` are those of them in which it has not committed."""

    def __init__(self, group: str) -> None:
        self.logs = Logs()
        self.places: set[str] = set()
        self.starts: set[str] = set()
        self._group = group
        self._pending: dict[str, dict[str, list[str]]] = defaultdict(dict)
        """By producer and place, the topic's partitions at the time of a commit whose transaction is open."""

    def apply(self, step: Any, answer: Answer) -> None:
        before = list(self.logs)
        self.logs.apply(step, answer)
        is_own = getattr(step, "group", None) == self._group
        accepted = [each for each in getattr(step, "places", None) or () if answer.get(f"{each} error") == "NONE"]
        match step.api:
            case "CreatePartitions" if self._has(step.topic):
                self._start(step.topic, known=before)
            case "OffsetCommit" if is_own:
                self.places.update(accepted)
                self.starts.difference_update(accepted)
            case "TxnOffsetCommit" if is_own:
                self._pending[step.producer] |= dict.fromkeys(accepted, before)
            case "OffsetDelete" if is_own:
                self._remove(accepted)
            case "DeleteGroups" if is_own and answer.get("error") == "NONE":
                self._remove(before)
            case "DeleteTopics":
                self._remove([each for each in before if each not in self.logs])
        if answer.get("transaction", "Ongoing") != "Ongoing":
            ended = self._pending.pop(step.producer, {})
            if answer["transaction"] == "CompleteCommit":
                self._commit(ended)

    def _has(self, topic: str) -> bool:
        return any(topic_of(each) == topic for each in self.places)

    def _start(self, topic: str, *, known: list[str]) -> None:
        added = set(self.logs.places(topic)) - set(known) - self.places
        self.places |= added
        self.starts |= added

    def _commit(self, ended: dict[str, list[str]]) -> None:
        for place, known in ended.items():
            if not self._has(topic_of(place)):
                self._start(topic_of(place), known=known)
            self.places.add(place)
            self.starts.discard(place)

    def _remove(self, places: list[str]) -> None:
        self.places.difference_update(places)
        self.starts.difference_update(places)
        for pending in self._pending.values():
            for place in places:
                pending.pop(place, None)


@predicts("OffsetFetch")
def added_partition_has_a_start(found: Difference) -> Predictions:
    """Kafka has no offset there. With ACLs, it must show that the user may see the topic."""
    step, place, kafkas = found.step, found.place, found.kafkas_answer
    offsets = Offsets(step.group)
    for earlier, answer in found.our_past:
        offsets.apply(earlier, answer)
    is_visible = all(each.api != "CreateAcls" for each in found.history) or any(
        topic_of(key) == topic_of(place) and code == "NONE" for key, code in kafkas.items()
    )
    has_none = (kafkas.get(f"{found.subject} error", "NONE"), kafkas.get(f"{found.subject} offset", -1)) == ("NONE", -1)
    if place in offsets.starts and has_none and is_visible:
        row = {"error": "NONE", "offset": offsets.logs[place].start, "leader_epoch": -1, "metadata": "empty"}
        yield about(found.subject, row)
