"""The offsets of a commit, from their choice until the coordinator confirms them. Layer 3.

Invariant: a commit settles its offsets, and only a seek or given offsets go behind a settled offset. A commit of
positions may wait for its turn while a later one overtakes it, so it is checked when it is sent.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from enum import Enum, auto

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.losses import Losses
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

    @property
    def is_finished(self) -> bool:
        return self.is_current and self.state.finished >= self.place.offset


class PendingCommit:
    """`are_given`: the program has named the offsets. Otherwise they are positions.

    `losses` has the lost outputs of the records before the offsets. `topic_ids` keep the offsets out of a topic that was
    created again. `on_move` is called if a position changes.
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
        self.are_given = are_given
        self._on_move = on_move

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
        elif state.settled < offset <= state.finished:
            state.settled = offset


class _Condition(Enum):
    """When a postponed offset is committed, if its records are not finished before."""

    NEVER = auto()
    PROGRAM_GOES_ON = auto()
    NOW = auto()


class Postponed:
    """What a `commit()` has left out, because an exception or a cancellation may have interrupted the work on it.

    It is committed once its records are finished. If the program was handling an error, it is also committed when the
    program goes on: the commit then says that the program has dealt with the records.
    """

    def __init__(self) -> None:
        self._rows: dict[TopicPartition, tuple[Choice, _Condition]] = {}

    def __bool__(self) -> bool:
        return bool(self._rows)

    def add(self, choices: Mapping[TopicPartition, Choice], *, after_error: bool) -> Callable[[], None]:
        """Returns a function that withdraws these rows, and brings back those of earlier commits."""
        condition = _Condition.PROGRAM_GOES_ON if after_error else _Condition.NEVER
        earlier = {each: self._rows[each] for each in choices if each in self._rows}
        self._rows.update((each, (choice, condition)) for each, choice in choices.items())

        def withdraw() -> None:
            own = [each for each, (choice, _) in self._rows.items() if choices.get(each) is choice]
            self.remove(own)
            self._rows.update((each, earlier[each]) for each in own if each in earlier)

        return withdraw

    def remove(self, partitions: Collection[TopicPartition]) -> None:
        for each in partitions:
            self._rows.pop(each, None)

    def remove_sought(self) -> None:
        """A commit that follows a seek has the last word."""
        self.remove([each for each, (choice, _) in self._rows.items() if not choice.is_current])

    def clear(self) -> None:
        self._rows.clear()

    def decide(self, *, goes_on: bool) -> None:
        """The work on the records is over. `goes_on`: the program reads again, or ends in good order."""
        due = self.due()
        self._rows = {
            each: (choice, _Condition.NOW)
            for each, (choice, condition) in self._rows.items()
            if each in due or (goes_on and condition is _Condition.PROGRAM_GOES_ON)
        }

    def due(self) -> dict[TopicPartition, Choice]:
        rows = self._rows.items()
        return {each: choice for each, (choice, condition) in rows if condition is _Condition.NOW or choice.is_finished}
