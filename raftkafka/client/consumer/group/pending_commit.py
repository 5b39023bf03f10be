"""The offsets of a commit, from their choice until the coordinator confirms them. Layer 3.

Invariant: a commit settles its offsets, and only a seek or given offsets go behind a settled offset. A commit of
positions may wait for its turn while a later one overtakes it, so it is checked when it is sent.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.losses import Losses
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.model.ids import TopicId


class Choice(NamedTuple):
    """The offset for one partition, with the number of `seeks` and the `position` of its state at that time."""

    place: OffsetAndMetadata
    state: PartitionFetch
    seeks: int
    position: int

    @classmethod
    def of(cls, state: PartitionFetch, place: OffsetAndMetadata) -> Choice:
        return cls(place, state, state.seeks, state.buffered.position)

    @property
    def is_current(self) -> bool:
        """A seek since the choice has the last word on where reading goes on."""
        return self.seeks == self.state.seeks

    @property
    def is_finished(self) -> bool:
        return self.is_current and self.state.finished >= self.place.offset

    @property
    def read_offset(self) -> int:
        """The program may commit an offset that the consumer has not reached."""
        return min(self.place.offset, self.position)

    def settle(self, offset: int) -> None:
        if self.is_current:
            self.state.settled = offset
            if self.state.buffered.position < self.read_offset:  # an exception has rewound it since
                self.state.seek(self.read_offset)


class PendingCommit:
    """`are_given`: the program has named the offsets. Otherwise they are positions.

    `losses` has the lost outputs of the records before the offsets. `topic_ids` keep the offsets out of a topic that was
    created again. `on_move` is called if a position may have changed.
    """

    def __init__(
        self,
        choices: Mapping[TopicPartition, Choice],
        *,
        are_given: bool,
        losses: Losses,
        topic_ids: Mapping[str, TopicId],
        on_move: Callable[[], None],
    ) -> None:
        self.choices = dict(choices)
        self.accepts_known_losses = False
        """The program commits although it has seen failures of its outputs, so it has dealt with them."""
        self._losses = losses
        self.topic_ids = dict(topic_ids)
        self._are_given = are_given
        self._on_move = on_move
        self._settled_before: dict[TopicPartition, int] = {}

    def leave_out(self, offsets: Mapping[TopicPartition, int]) -> None:
        """These offsets are committed already."""
        self.choices = {
            each: choice for each, choice in self.choices.items() if offsets.get(each) != choice.place.offset
        }

    def check_outputs(self) -> None:
        """Raises RecordsLostError."""
        if self.accepts_known_losses:
            self._losses.forget_known()
        if (error := self._losses.error()) is not None:
            raise error

    def offsets(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """What to send now."""
        if not self._are_given:
            self.choices = {
                each: choice for each, choice in self.choices.items() if choice.place.offset >= choice.state.settled
            }
        return {each: choice.place for each, choice in self.choices.items()}

    def sent(self) -> None:
        """The coordinator may store the offsets, even if its answer never arrives."""
        for each, choice in self.choices.items():
            self._settled_before[each] = choice.state.settled
            if choice.position >= 0:
                choice.settle(choice.read_offset)
        self._on_move()

    def answered(self, refused: Collection[TopicPartition] = ()) -> None:
        """The coordinator has stored all other offsets."""
        for each, choice in self.choices.items():
            if each not in refused:
                choice.settle(choice.place.offset)
            elif choice.is_current and choice.position >= 0:
                choice.state.settled = self._settled_before[each]
        self._on_move()


class Postponed:
    """What a `commit()` has left out, because an exception or a cancellation may have interrupted the work on it.

    It is committed once its records are finished. If the program was handling an error, it is also committed when the
    program goes on: the commit then says that the program has dealt with the records.
    """

    def __init__(self) -> None:
        self._choices: dict[TopicPartition, Choice] = {}
        self._after_errors: set[TopicPartition] = set()
        self._decided: set[TopicPartition] = set()

    def __bool__(self) -> bool:
        return bool(self._choices)

    def add(self, choices: Mapping[TopicPartition, Choice], *, after_error: bool) -> None:
        self.remove(choices)
        self._choices.update(choices)
        if after_error:
            self._after_errors.update(choices)

    def remove(self, partitions: Collection[TopicPartition]) -> None:
        for each in partitions:
            self._choices.pop(each, None)
        self._after_errors.difference_update(partitions)
        self._decided.difference_update(partitions)

    def clear(self) -> None:
        self.remove(list(self._choices))

    def decide(self, *, goes_on: bool) -> None:
        """The work on the records is over. `goes_on`: the program reads again, or ends in good order."""
        self._decided |= self.due().keys() | (self._after_errors if goes_on else set())
        self.remove(self._choices.keys() - self._decided)

    def due(self) -> dict[TopicPartition, Choice]:
        return {each: choice for each, choice in self._choices.items() if each in self._decided or choice.is_finished}
