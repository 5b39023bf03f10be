"""The invariants L1 to L10 of docs/internals/invariants.md, checked on the history of a run.

The checks make only these exceptions:

- L1, L3, L8: Records below the source's log start may be missing. Each cluster compacts on its own.
- L1: If the source deletes records before they are copied, the target aborts its open transactions in that gap. After
  compaction, it aborts those that the source has no record of.
- L1: A promotion by force appends an abort marker for each open transaction, even if the source has committed it since.
- L3, L4: The source's clients must have stopped before the promotion. A change that reaches the source during the
  promotion may or may not be copied.
- L4: An offset beyond the end of the source's log becomes that end.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from raftkafka.model.api.links import MirrorState
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.links.history import Batch, Line, LinkHistory, Place, Promotion
from tests.simulation.links.lines import commits_of, copied, decided, has_diverged, records_of, superseded
from tests.simulation.links.writers import OF_TARGET
from tests.simulation.transactions.history import Outcome

_OWN: Final = OF_TARGET.encode()


def _copies(history: LinkHistory) -> Iterator[tuple[Place, Line]]:
    for place, lines in history.target.items():
        if lines and not place[0].startswith("__"):
            yield place, lines[0]


def _cleanly_promoted(history: LinkHistory) -> Iterator[tuple[Promotion, Place, Line]]:
    for promotion in history.promotions:
        for place, line in _copies(history):
            if not promotion.is_forced and place[0] in promotion.topics:
                yield promotion, place, line


def _from_source(line: Line, deleted_below: int) -> list[Batch]:
    """Without empty batches, and the aborts that the target may have written in a gap or for a promotion by force."""
    batches = [each for each in copied(line) if each.records or each.commits is not None]
    batches = [each for each in batches if each.commits is not False or each.next_offset > deleted_below]
    while batches and batches[-1].commits is False and batches[-1].state is MirrorState.FORCING:
        batches.pop()
    return batches


def _removable(history: LinkHistory, place: Place, batches: list[Batch]) -> set[int]:
    removable = set(range(history.deleted_below.get(place, 0)))
    return removable | superseded(batches) if place[0] in history.compacted else removable


def same_batches(history: LinkHistory) -> Iterator[str]:
    for place, line in _copies(history):
        ours = _from_source(line, history.deleted_below.get(place, 0))
        faults = [next(_differences(history, place, ours, each), None) for each in history.source[place] or [Line()]]
        if all(faults):
            yield f"L1: {place}: {faults[-1]}"


def _differences(history: LinkHistory, place: Place, ours: list[Batch], original: Line) -> Iterator[str]:
    theirs = {each.base_offset: each for each in original.batches}
    lacks_markers = place[0] in history.without_markers
    for batch in ours:
        other = theirs.pop(batch.base_offset, None)
        if lacks_markers and batch.commits is False:
            continue  # L3 and L8 check what it aborts
        if other is None:
            yield f"the source has committed no batch at {batch.base_offset}, where the target has {batch.records}"
        elif batch.content != other.content:
            is_part = set(batch.records) <= set(other.records) and batch.commits == other.commits
            if not is_part or batch.producer_id != other.producer_id or place[0] not in history.compacted:
                yield f"the batch at {batch.base_offset} differs: {batch.records} and {other.records}"
    end, held = ours[-1].next_offset if ours else 0, records_of(ours)
    removable = _removable(history, place, original.batches)
    markers = [offset for offset, each in theirs.items() if each.commits is not None and not lacks_markers]
    for offset in [*records_of(original.batches), *markers]:
        if offset < end and offset not in held and offset not in removable:
            yield f"the copy ends at {end} and lacks offset {offset}"


def one_writer(history: LinkHistory) -> Iterator[str]:
    for place, line in _copies(history):
        for batch in line.batches:
            for offset, _, value in batch.records[:1]:
                if (value or b"").startswith(_OWN) != (batch.state is MirrorState.PROMOTED):
                    yield f"L2: {place} took {value!r} at offset {offset} in the state {batch.state!r}"


def nothing_missing(history: LinkHistory) -> Iterator[str]:
    yield from (f"L3: {each}" for each in history.unlike)
    for _, place, line in _cleanly_promoted(history):
        theirs, ours = history.source[place][-1].batches, copied(line)
        removable = _removable(history, place, theirs)
        for level, view in (("uncommitted", lambda batches: batches), ("committed", lambda each: decided(each)[0])):
            there, here = records_of(view(theirs)), records_of(view(ours))
            odd = [at for at in sorted({*there, *here}) if there.get(at) != here.get(at) and at not in removable]
            if odd:
                yield f"L3: {place} with read_{level}: {here.get(odd[0])!r} at {odd[0]}, not {there.get(odd[0])!r}"


def groups_continue(history: LinkHistory) -> Iterator[str]:
    """A request that lost its response may change the source's offset again during the promotion."""
    commits = [each for line in history.source.get((OFFSETS_TOPIC, 0), ()) for each in commits_of(line)]
    copies = [each for line in history.target.get((OFFSETS_TOPIC, 0), ()) for each in commits_of(line)]
    has_start = {(each.group, each.place): each.is_start for each in copies}
    for promotion, place, line in _cleanly_promoted(history):
        if history.group_offsets is None or place[0] in history.rewritten:
            continue
        end = max([each.next_offset for each in copied(line)], default=0)
        starts = set(range(history.deleted_below.get(place, 0) + 1))
        allowed: dict[str, set[int | None]] = defaultdict(lambda: {None})
        for each in commits:
            if each.place == place:
                later = allowed[each.group] if each.at > promotion.asked_at else set()
                allowed[each.group] = later | (starts if each.is_start else {min(each.offset, end)})
        for group in sorted({*allowed, *(group for group, where in history.group_offsets if where == place)}):
            if has_start.get((group, place)) and allowed[group] & {None, 0}:
                allowed[group] |= starts  # the target has added the partition too
            if (found := history.group_offsets.get((group, place))) not in allowed[group]:
                yield f"L4: {group} continues {place} at {found}, not at {allowed[group]}"


def offsets_within(history: LinkHistory) -> Iterator[str]:
    for offsets in history.target.get((OFFSETS_TOPIC, 0), ()):
        for each in commits_of(offsets):
            line = (history.target.get(each.place) or [Line()])[0]
            count = bisect_right(line.times, each.written_at)
            if each.offset > (end := line.batches[count - 1].next_offset if count else 0):
                yield f"L5: {each.group} is at {each.offset} of {each.place} at {each.at:.3f}, which ends at {end}"


def transactions_end(history: LinkHistory) -> Iterator[str]:
    for place, line in _copies(history):
        if any(place[0] in each.topics for each in history.promotions):
            for batch in decided(copied(line))[1]:
                if batch.next_offset > history.deleted_below.get(place, 0):
                    yield f"L6: {place} was promoted with the open transaction of offset {batch.base_offset}"
    for place, content in history.contents.items():
        if content.last_stable_offset != content.high_watermark:
            yield f"L6: {place} stays stable only up to {content.last_stable_offset} of {content.high_watermark}"


def stops_if_diverged(history: LinkHistory) -> Iterator[str]:
    for name, reason in history.stopped.items():
        if name not in history.rewritten:
            yield f"L7: {name} has stopped although the source has lost nothing: {reason}"
    for _, place, _ in _cleanly_promoted(history):
        if has_diverged(history, place):
            yield f"L7: {place} has diverged, and was promoted without force"
    yield from (f"L7: the target has created {place} again" for place, each in history.target.items() if len(each) > 1)


def reads_agree(history: LinkHistory) -> Iterator[str]:
    views = {
        place: (records_of(line.batches), records_of(decided(line.batches)[0])) for place, line in _copies(history)
    }
    for read in history.reads:
        for offset, value in read.records:
            if views[read.place][read.is_read_committed].get(offset) != value:
                yield f"L8: {value!r} is read from {read.place} at {read.at:.3f}, which is not visible at {offset}"
    for place, content in history.contents.items():
        removable = _removable(history, place, history.target[place][0].batches)
        for wanted, found in zip(views[place], map(dict, (content.uncommitted, content.committed)), strict=True):
            for offset in sorted({*wanted, *found}):
                if found.get(offset) != wanted.get(offset) and (offset in found or offset not in removable):
                    yield f"L8: {place} ends up with {found.get(offset)!r} at {offset}, not {wanted.get(offset)!r}"


def aborted_stay_hidden(history: LinkHistory) -> Iterator[str]:
    """Compaction may remove aborted records, so the other checks accept either state of their offsets."""
    for place, line in _copies(history):
        here = records_of(decided(copied(line))[0])
        for original in history.source[place][-1:]:
            aborted = records_of(original.batches).items() - records_of(decided(original.batches)[0]).items()
            for offset, value in sorted(here.items() & aborted):
                if offset >= history.deleted_below.get(place, 0):
                    yield f"L8: {value!r} at offset {offset} of {place} is committed here, but not at the source"


def own_writes_once(history: LinkHistory) -> Iterator[str]:
    yield from (f"L9: {each}" for each in history.refused)
    stored = {place: records_of(line.batches) for place, line in _copies(history)}
    counts = Counter(value for records in stored.values() for value in records.values() if value)
    yield from (f"L9: {value!r} is stored {n} times" for value, n in counts.items() if n > 1 and value.startswith(_OWN))
    for each in history.written:
        for offset, value in enumerate(each.values, each.offset):
            if (found := stored[each.place].get(offset)) != value:
                yield f"L9: {value!r} was acknowledged at offset {offset} of {each.place}, which has {found!r}"
    visible = {value for _, line in _copies(history) for value in records_of(decided(line.batches)[0]).values()}
    for ended in history.transactions.ended if history.contents else ():
        seen = {value in visible for _, value in ended.values}
        if len(seen) > 1 or (ended.outcome is not Outcome.UNKNOWN and seen - {ended.outcome is Outcome.COMMITTED}):
            yield f"L9: transaction {ended.number} is {ended.outcome.value}, and its records are visible: {seen}"
    theirs = {each.producer_id for _, line in _copies(history) for each in copied(line)}
    yield from (
        f"L9: the new producer id {each} is the source's" for each in history.new_producer_ids if each in theirs
    )


def catches_up(history: LinkHistory) -> Iterator[str]:
    yield from (f"L10: {each}" for each in history.behind)
    yield from (f"unexpected: {each}" for each in history.unexpected)


CHECKS: Final[tuple[Callable[[LinkHistory], Iterator[str]], ...]] = (
    same_batches,
    one_writer,
    nothing_missing,
    groups_continue,
    offsets_within,
    transactions_end,
    stops_if_diverged,
    reads_agree,
    aborted_stay_hidden,
    own_writes_once,
    catches_up,
)


def violations(history: LinkHistory) -> list[str]:
    """At most three for each check."""
    return [each for check in CHECKS for each in islice(check(history), 3)]
