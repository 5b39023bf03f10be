"""What the members of a share group (KIP-932) and its operator usually do, as sequences of steps.

Three rules of share groups depend on time, and the steps keep them out of the answers:

- Once a group has acknowledged a record, a fetch in acquire mode 0 may get a smaller portion of a partition that
  another member reads. Such a fetch is repeated until nothing is left, and its first response is not compared.
- A record that is lost with a connection may return after a pause of up to a tenth of the lock duration. While a member
  hangs up, the group's lock duration on the node is 1 ms.
- The node's housekeeping runs every 10 s. It can change the code of a refused acknowledgement, and move the start
  offset past markers and aborted records. The model accepts the answers from before and after it.

The comparison covers the acquired offsets and their delivery counts, the start offsets, the lag and the dead letters.
Two rules are checked on the node alone: each member has all partitions of its subscription, and an excerpt of a batch
has exactly the acquired records, byte for byte as a Fetch returns them.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Any, Final

from tests.conformance.histories.dice import SHARE_GROUP, TIME_MAX_MS, WORKERS, Dice
from tests.conformance.histories.routines import Routines, transaction
from tests.conformance.histories.step import Step
from tests.conformance.histories.steps.configs import IncrementalAlterConfigs
from tests.conformance.histories.steps.consumers import ConsumerGroupDescribe, ConsumerGroupHeartbeat
from tests.conformance.histories.steps.groups import (
    DeleteGroups,
    DescribeGroups,
    Heartbeat,
    JoinGroup,
    LeaveGroup,
    SyncGroup,
)
from tests.conformance.histories.steps.listings import ListGroups
from tests.conformance.histories.steps.offsets import OffsetCommit, OffsetDelete, OffsetFetch, TxnOffsetCommit
from tests.conformance.histories.steps.produce import PLAIN, Produce
from tests.conformance.histories.steps.share_acknowledge import ShareAcknowledge
from tests.conformance.histories.steps.share_fetch import PLENTY, ShareFetch
from tests.conformance.histories.steps.share_groups import (
    AlterShareGroupOffsets,
    DeleteShareGroupOffsets,
    DescribeShareGroupOffsets,
    ShareGroupHeartbeat,
)
from tests.conformance.histories.steps.topics import CreatePartitions, CreateTopics, DeleteRecords, DeleteTopics
from tests.conformance.histories.workers import LETTERS_KEY, LIMIT_KEY

PADDING: Final = 2_500
_PROPER: Final = {"move": "continue", "which": "held", "wrong_id": None}
_OTHER_KINDS: Final = (
    *(JoinGroup, SyncGroup, Heartbeat, LeaveGroup, ConsumerGroupHeartbeat, ConsumerGroupDescribe),
    *(OffsetCommit, TxnOffsetCommit, OffsetFetch, OffsetDelete, DescribeGroups, DeleteGroups),
)


def share_configs(dice: Dice) -> Step:
    configs = [f"share.auto.offset.reset={dice.choices(('earliest', 'latest', 'by_duration:PT1H'), (6, 2, 1))[0]}"]
    optional = {
        f"{LIMIT_KEY}={dice.choice((2, 2, 3, 4))}": 0.7,
        "share.isolation.level=read_committed": 0.4,
        "share.renew.acknowledge.enable=false": 0.1,
        f"{LETTERS_KEY}=": float(dice.has_letters),
        "errors.deadletterqueue.copy.record.enable=true": 0.5 * dice.has_letters,
    }
    configs += [each for each, probability in optional.items() if dice.chance(probability)]
    version = dice.versions["IncrementalAlterConfigs"][-1]
    return IncrementalAlterConfigs(version=version, resources=[SHARE_GROUP], share_configs=configs, by_operator=True)


def with_certain_letters(steps: Iterator[Step]) -> Iterator[Step]:
    """A step must know how many letters to wait for. That is open for deleted records, and for malformed batches."""
    for each in steps:
        if not isinstance(each, DeleteRecords):
            yield dataclasses.replace(each, odd=None) if isinstance(each, Produce) else each


def join(dice: Dice, member: str) -> Step:
    topics = dice.choice(("t", "t u"))
    return ShareGroupHeartbeat.drawn(dice, group=SHARE_GROUP, member=member, move="join", topics=topics, lacks=None)


def _write(dice: Dice, place: str, **fixed: Any) -> Step:
    """Some batches have more records than a fetch adds to its limit, and some are large enough for excerpts."""
    size = {"times": [dice.randrange(TIME_MAX_MS) for _ in range(dice.choice((6, 7, 12)))]} if dice.chance(0.1) else {}
    size |= {"padding": PADDING} if dice.chance(0.2) else {}
    return Produce.drawn(
        dice, producer=PLAIN, places=[place], odd=None, repeats=None, id_age=0, alias=None, **size | fixed
    )


def _by(dice: Dice, kind: type[Step], member: str, **fixed: Any) -> Step:
    return kind.drawn(dice, group=SHARE_GROUP, member=member, **fixed)


def _opens(dice: Dice, member: str, places: list[str]) -> Step:
    return _by(dice, ShareFetch, member, places=places, types="", id_age=0, **_PROPER)


def workers_share_records(dice: Dice) -> Iterator[Step]:
    members, places = dice.some(WORKERS), dice.choice((["t/0"], ["t/0"], ["t/0", "t/1"], dice.places()))
    for member in members:
        yield join(dice, member)
        yield _opens(dice, member, places)
    for _ in range(dice.randint(2, 8)):
        match dice.choices(("write", "transaction", "trim", "grow", "none"), (6, 1, 0.5, 0.2, 2))[0]:
            case "write":
                yield from (_write(dice, dice.choice(places)) for _ in range(dice.randint(1, 2)))
            case "transaction":
                yield from transaction(dice)
            case "trim":
                yield DeleteRecords.drawn(dice, place=dice.choice(places))
            case "grow":
                yield CreatePartitions.drawn(dice, topic="t", partitions=3)
                yield _write(dice, "t/2")
                places = [*places, "t/2"]
        member = dice.choice(members)
        yield _by(dice, ShareFetch, member, places=places)
        if dice.chance(0.7):
            yield _by(dice, ShareAcknowledge, dice.odd(0.1, member, *members))


def records_fail(dice: Dice) -> Iterator[Step]:
    """The records are released until the delivery limit, by acknowledgements and by the end of sessions."""
    member = dice.worker()
    yield join(dice, member)
    yield _opens(dice, member, ["t/0"])
    yield from (_write(dice, "t/0") for _ in range(dice.randint(1, 3)))
    for _ in range(dice.randint(2, 5)):
        yield _by(dice, ShareFetch, member, places=["t/0"], types="", max_records=PLENTY, id_age=0, **_PROPER)
        ending = dice.choices(({"types": "release"}, {"move": "close"}, {"hangs_up": True}), (5, 1, 1))[0]
        yield _by(dice, ShareAcknowledge, member, **_PROPER | {"types": ""} | ending)


def workers_crash(dice: Dice) -> Iterator[Step]:
    """Records are lost with their holders' connections until they are suspects, while new ones arrive."""
    members, places = dice.some(WORKERS), dice.choice((["t/0"], ["t/0"], ["t/0", "t/1"]))
    for member in members:
        yield join(dice, member)
        yield _opens(dice, member, places)
    for turn in range(dice.randint(2, 5)):
        if not turn or dice.chance(0.3):
            yield _write(dice, dice.choice(places), **({"times": [0]} if dice.chance(0.7) else {}))
        yield _opens(dice, member := dice.choice(members), places)
        ending = dice.choices(
            ({"hangs_up": True}, {"move": "close"}, {"types": "release"}, {"types": "renew"}), (6, 1, 1, 1)
        )[0]
        yield _by(dice, ShareAcknowledge, member, **_PROPER | {"types": ""} | ending)


def topic_comes_late(dice: Dice) -> Iterator[Step]:
    """The topic is created after a member has subscribed, and sometimes after that member has left."""
    member, topic = dice.worker(), dice.topic()
    opening = [DeleteTopics.drawn(dice, topic=topic, id_age=0), join(dice, member)]
    yield from dice.sample(opening, 2)
    if leaves := dice.chance(0.3):
        yield _by(dice, ShareGroupHeartbeat, member, move="leave")
    yield CreateTopics.drawn(dice, topic=topic)
    yield _write(dice, f"{topic}/0")
    if leaves:
        yield join(dice, member)
    yield _opens(dice, member, [f"{topic}/0"])


def operator_changes_group(dice: Dice) -> Iterator[Step]:
    for member in WORKERS:
        yield _by(dice, ShareGroupHeartbeat, member, move="leave")
    for _ in range(dice.randint(1, 2)):
        kinds = (AlterShareGroupOffsets, DeleteShareGroupOffsets, DeleteGroups, dice.choice(_OTHER_KINDS))
        yield dice.choices(kinds, (4, 2, 1, 1))[0].drawn(dice, group=SHARE_GROUP)
    yield DescribeShareGroupOffsets.drawn(dice, group=SHARE_GROUP)
    yield join(dice, member := dice.worker())
    yield _opens(dice, member, ["t/0", "t/1"])


def kinds_meet(dice: Dice) -> Iterator[Step]:
    """Requests for one kind of group reach a group of the other kind."""
    group = dice.group()
    for _ in range(dice.randint(2, 4)):
        yield dice.choice(_OTHER_KINDS).drawn(dice, group=dice.choice((group, SHARE_GROUP)))
        if dice.chance(0.4):
            yield ShareGroupHeartbeat.drawn(dice, group=group, move="join")
    yield ListGroups.drawn(dice)


SHARE_ROUTINES: Final[Routines] = (
    ("shares", 4, workers_share_records),
    ("shares", 1.5, records_fail),
    ("shares", 1, workers_crash),
    ("shares", 0.5, topic_comes_late),
    ("shares", 1.5, operator_changes_group),
    ("shares", 1.5, kinds_meet),
)
