"""The offsets of a commit, from their choice until the coordinator confirms them.

Invariant: a commit settles its offsets, and only a seek or given offsets go behind a settled offset. A commit of
positions may wait for its turn while a later one overtakes it, so it is checked when it is sent.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.ids import TopicId


class Choice:
    """The offset that was chosen for one partition, with the number of `seeks` of its state at that time.

    The program may commit an offset that the consumer has not reached: `read_offset` is the part that was read, or -1.
    """

    __slots__ = ("place", "read_offset", "seeks", "settled_before", "state")

    def __init__(self, state: PartitionFetch, place: OffsetAndMetadata, read_offset: int) -> None:
        self.state = state
        self.place = place
        self.read_offset = read_offset
        self.seeks = state.seeks
        self.settled_before: int | None = None
        """It is noted when the commit is sent."""

    @property
    def is_current(self) -> bool:
        """A seek since the choice has the last word on where reading goes on."""
        return self.seeks == self.state.seeks


class PendingCommit:
    """`are_given`: the program has named the offsets. Otherwise they are positions.

    `outputs` are those of the records before the offsets. `topic_ids` keep the offsets out of a topic that was
    created again. `on_move` is called if a position changes.
    """

    def __init__(
        self,
        choices: Mapping[TopicPartition, Choice],
        *,
        are_given: bool,
        outputs: Outputs,
        topic_ids: Mapping[str, TopicId],
        on_move: Callable[[], None],
    ) -> None:
        self.choices = dict(choices)
        self.accepts_seen_failures = True
        """No exception is on its way, so the program has dealt with the failures of outputs that it has seen."""
        self._outputs = outputs
        self._losses = outputs.losses
        self.topic_ids = dict(topic_ids)
        self.are_given = are_given
        self._on_move = on_move

    def leave_out(self, offsets: Mapping[TopicPartition, int]) -> None:
        """These offsets are committed already."""
        self.choices = {
            each: choice for each, choice in self.choices.items() if offsets.get(each) != choice.place.offset
        }

    def check_outputs(self) -> None:
        """Raises RecordsLostError. While a failure that the program has seen is in doubt, nothing is left to send."""
        if (error := self._losses.error()) is not None:
            raise error
        has_gone_back = self._losses is not self._outputs.losses
        if has_gone_back or (self._outputs.is_in_doubt and not self.accepts_seen_failures):
            self.choices = {}

    def offsets(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """What to send now. A later commit may have gone further, and so may the next owner of a revoked partition."""
        if not self.are_given:
            self.choices = {
                each: choice
                for each, choice in self.choices.items()
                if choice.place.offset >= choice.state.settled and not choice.state.is_revoked
            }
        return {each: choice.place for each, choice in self.choices.items()}

    def sent(self) -> None:
        """The coordinator may store the offsets, even if its answer never arrives."""
        for choice in self.choices.values():
            # Another commit may overtake that of a transaction while it is open.
            if choice.read_offset > choice.state.settled or (self.are_given and choice.read_offset >= 0):
                choice.settled_before = choice.state.settled
                self._settle(choice, choice.read_offset)

    def answered(self, refused: Collection[TopicPartition] = ()) -> None:
        """The coordinator has stored all other offsets."""
        for each, choice in self.choices.items():
            if each in refused:
                if choice.settled_before is not None and choice.state.settled == choice.read_offset:
                    choice.state.settled = choice.settled_before
            elif choice.place.offset > choice.read_offset:
                self._settle(choice, choice.place.offset)

    def _settle(self, choice: Choice, offset: int) -> None:
        state = choice.state
        if choice.is_current:
            state.settled = offset
            if state.buffered.position < choice.read_offset:  # an exception has rewound it since
                state.seek(choice.read_offset)
                self._on_move()
        elif state.settled < offset <= state.done_to:
            state.settled = offset


class Postponed:
    """The offsets that a `commit()` has asked for and could not store, because their records were not done."""

    def __init__(self) -> None:
        self._choices: dict[TopicPartition, Choice] = {}

    def __bool__(self) -> bool:
        return bool(self._choices)

    def has(self, partition: TopicPartition) -> bool:
        return partition in self._choices

    def add(self, choices: Mapping[TopicPartition, Choice]) -> None:
        self._choices.update(choices)

    def remove(self, partitions: Collection[TopicPartition]) -> None:
        for each in partitions:
            self._choices.pop(each, None)

    def discard(self, choices: Mapping[TopicPartition, Choice]) -> None:
        """Like `remove`, but a later choice stays."""
        self.remove([each for each, choice in choices.items() if self._choices.get(each) is choice])

    def clear(self) -> None:
        self._choices.clear()

    def due(self) -> dict[TopicPartition, Choice]:
        """Those whose records are done now. A seek or a later commit has the last word."""
        self._choices = {
            each: choice
            for each, choice in self._choices.items()
            if choice.is_current and choice.place.offset > choice.state.settled
        }
        return {each: choice for each, choice in self._choices.items() if choice.state.done_to >= choice.read_offset}
