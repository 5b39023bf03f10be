"""The sifter and the search by time follow a model, also on damaged input."""

import contextvars
import itertools
from random import Random

import pytest

from raftkafka.model.slices import PAUSE
from raftkafka.record.searching import find_time
from raftkafka.record.sifting import TIME_MAX_MS, Sifter
from tests.support.example_counts import examples
from tests.support.protocol import sifting_model as model
from tests.support.protocol.odd_batches import record
from tests.support.protocol.sifting_model import TIME_MAX, header, random_batch


def batch_of(base_offset, keys):
    return header(base_offset, len(keys)), b"".join(record(at, key=key) for at, key in enumerate(keys))


def in_slices(work, if_due):
    context = contextvars.copy_context()
    context.run(PAUSE.set, if_due)
    return context.run(work)


def test_what_stays_of_mutated_batches_is_what_the_model_keeps():
    chance, kinds = Random(1), set()
    for _ in range(max(200, examples(200))):
        batches = [random_batch(chance, 2_000 * number) for number in range(chance.randrange(7))]
        limit_bytes = chance.choice((0, 200, 1 << 20, 1 << 20))
        asked = chance.randrange(300), chance.choice((0, 100, 1 << 41, TIME_MAX_MS)), chance.random() < 0.1
        sifter, (taken, last) = Sifter(limit_bytes), model.mapped(batches, limit_bytes)
        assert sifter.add(batches) == taken, batches
        results = sifter.sift(batches, *asked)
        assert results == list(model.sifted(batches, last, *asked)), batches
        for (head, _), result in zip(batches, results, strict=True):
            assert result is False or not sifter.is_superseded(head), batches
            kinds.add(("reduced", "retimed")[result[3]] if isinstance(result, tuple) else result)
    assert kinds == {None, True, False, "reduced", "retimed"}


def test_the_search_by_time_finds_what_the_model_finds():
    chance = Random(1)
    for _ in range(examples(500)):
        head, section = random_batch(chance, 0)
        asked = head, section or b"", chance.choice((-5, 0, 1, 31)), chance.choice((chance.randrange(300), TIME_MAX))
        assert find_time(*asked) == model.found_time(*asked), asked


def test_the_search_by_time_in_a_large_section():
    section = b"".join(record(at, later_ms=at, value=bytes(1 << 20)) for at in range(3))
    assert find_time(header(0, 3, base_ms=10), section, 0, 11) == (11, 1)


@pytest.mark.parametrize(("base_ms", "known"), [(0, True), (TIME_MAX_MS + 1, False)])
def test_a_batch_is_known_to_be_superseded_once_all_its_keys_return(base_ms, known):
    many = [bytes([number]) for number in range(20)]
    batches = [batch_of(3, [b"stays", b"a"]), batch_of(5, many), batch_of(25, [b"a", *many])]
    batches[1] = header(5, 20, base_ms=base_ms), batches[1][1]
    sifter = Sifter(1 << 20)
    sifter.add(batches)
    assert [sifter.is_superseded(head) for head, _ in batches] == [False, known, False]
    assert sifter.sift(batches, 0, 0, False)[1] is (False if known else None)


def test_a_mark_does_not_remove_another_record_with_the_same_offset():
    batches = [batch_of(0, [b"a"]), batch_of(0, [b"b"]), batch_of(1, [b"a"])]
    sifter = Sifter(1 << 20)
    sifter.add(batches)
    assert sifter.sift(batches, 0, 0, False) == [False, True, True]


def test_in_a_batch_with_gaps_a_mark_stands_for_an_offset_and_not_for_a_position():
    section = record(1, key=b"a") + record(2, key=b"stays")
    batches = [(header(0, 2, last_delta=2), section), batch_of(3, [b"a"])]
    sifter = Sifter(1 << 20)
    sifter.add(batches)
    assert sifter.sift(batches, 0, 0, False) == [(record(2, key=b"stays"), 1, 0, False), True]


def test_keys_with_the_same_hash_are_not_confused():
    """The map uses the low bits of the interpreter's hash."""
    seen = {}
    for number in itertools.count():
        key = b"key-%09d" % number
        if (other := seen.setdefault(hash(key) & 0xFFFFFFFF, key)) != key:
            break
    sifter, batches = Sifter(1 << 20), [batch_of(0, [other]), batch_of(1, [key])]
    sifter.add(batches)
    assert sifter.sift(batches, 0, 0, False) == [True, True]


def test_long_keys_count_against_the_limit():
    assert Sifter(4_000).add([batch_of(at, [bytes([at]) * 1_000]) for at in range(20)]) == 4
    assert Sifter(4_000).add([batch_of(at, [bytes(1_000)]) for at in range(20)]) == 20


@pytest.mark.parametrize("limit_bytes", [100, 1 << 20, TIME_MAX])
def test_no_key_is_lost_when_the_map_grows(limit_bytes):
    keys = [b"%d" % number for number in range(1_500)]
    batches = [batch_of(0, [b"0"]), batch_of(1, keys * 2)]
    sifter = Sifter(limit_bytes)
    assert sifter.add(batches) == 2
    kept = b"".join(record(at, key=key) for at, key in enumerate(keys, len(keys)))
    assert sifter.sift(batches, 0, 0, False) == [False, (kept, len(keys), 0, False)]


def test_a_horizon_changes_only_the_times_of_a_control_batch():
    sifter, head = Sifter(100), header(7, 2, base_ms=1_000)
    section = record(0, key=None) + record(1, later_ms=5)
    retimed = record(0, key=None, later_ms=-8_000) + record(1, later_ms=-7_995)
    assert sifter.with_horizon(head, section, 9_000) == (retimed, 2, 1_005, True)
    assert sifter.with_horizon(head, section[:-1], 9_000) is None
    assert sifter.with_horizon(header(7, 2, base_ms=TIME_MAX_MS), section, 9_000) is None


def test_in_slices_it_pauses_within_a_batch():
    sifter, batches, pauses = Sifter(1 << 20), [batch_of(0, [b"a"] * 640)], []
    for work in (lambda: sifter.add(batches), lambda: sifter.sift(batches, 0, 0, False)):
        pauses.clear()
        in_slices(work, lambda: pauses.append(1))
        assert len(pauses) >= 10


def test_a_second_user_is_refused():
    sifter, batches = Sifter(1 << 20), [batch_of(0, [b"a"])]
    with pytest.raises(RuntimeError, match="another thread"):
        in_slices(lambda: sifter.add(batches), lambda: sifter.add(batches))
    assert sifter.add(batches) == 1


@pytest.mark.parametrize("batches", [5, [5], [(header(0, 1), 5)], [(("x",) * 13, b"")]])
def test_wrong_arguments_are_refused(batches):
    sifter = Sifter(100)
    with pytest.raises(TypeError):
        sifter.add(batches)
    assert sifter.add([batch_of(0, [b"a"])]) == 1
