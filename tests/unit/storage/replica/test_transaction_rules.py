"""Which batches and markers a partition takes from a transactional producer, and what it remembers of them."""

from types import SimpleNamespace

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.storage.replica.producer_entry import ProducerEntry, Written
from raftkafka.storage.replica.producers import ProducerTable
from tests.unit.storage.replica.transactional_writes import mark, write

FINE, OUT_OF_ORDER = ErrorCode.NONE, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
ABORTABLE = ErrorCode.TRANSACTION_ABORTABLE


def batch(sequence, *, producer=1, epoch=0, transactional=True):
    return SimpleNamespace(
        producer_id=producer,
        producer_epoch=epoch,
        base_sequence=sequence,
        last_offset_delta=0,
        is_transactional=transactional,
    )


def code_of(check, *arguments, **more):
    try:
        check(*arguments, **more)
    except ApiError as error:
        return error.code
    return FINE


def verdict(table, *batches):
    return code_of(table.check, batches)


def test_each_transaction_needs_the_coordinators_confirmation_in_its_epoch():
    table = ProducerTable(0)
    assert verdict(table, batch(0)) is ABORTABLE
    table.allow(1, 0)
    assert [verdict(table, batch(0)), verdict(table, batch(0, epoch=1))] == [FINE, ABORTABLE]
    write(table)
    mark(table)
    assert verdict(table, batch(1)) is ABORTABLE


def test_an_open_transaction_goes_on_under_a_new_leader_and_admits_no_plain_batch():
    before = ProducerTable(0)
    write(before)
    table = ProducerTable(before.end, before.packed.items())
    assert (table.open_producers(), table.stable_below(1)) == ([1], 0)
    assert verdict(table, batch(1)) is FINE
    assert verdict(table, batch(1, transactional=False)) is ErrorCode.INVALID_TXN_STATE


def test_sequences_are_checked_from_producer_id_zero_on():
    for producer, code in (-1, FINE), (0, OUT_OF_ORDER):
        batches = [batch(each, producer=producer, transactional=False) for each in (0, 2)]
        assert verdict(ProducerTable(0), *batches) is code


def test_a_retry_after_a_new_batch_of_the_same_request_is_out_of_order():
    table = ProducerTable(0)
    write(table)
    assert verdict(table, batch(1), batch(0)) is OUT_OF_ORDER


def test_an_unknown_producer_begins_with_the_lowest_sequence_that_it_has_sent_in_its_epoch():
    for sent, epoch, sequences, code in [
        ([(0, 3), (0, 4)], 0, [4], OUT_OF_ORDER),
        ([(0, 4), (0, 3)], 0, [4], OUT_OF_ORDER),
        ([(0, 3), (0, 4)], 0, [3, 4], FINE),
        ([(0, 3)], 1, [4], FINE),
        ([(0, 3), (1, 5)], 1, [5], FINE),
        ([(1, 5), (0, 3)], 1, [6], OUT_OF_ORDER),
    ]:
        table = ProducerTable(0)
        for each in sent:
            table.expect(1, *each)
        table.allow(1, epoch)
        assert verdict(table, *[batch(each, epoch=epoch) for each in sequences]) is code, (sent, epoch, sequences)


def test_a_producer_that_has_become_known_continues_its_sequence():
    table = ProducerTable(0)
    table.expect(1, 0, 0)
    table.allow(1, 0)
    write(table, transactional=False)
    assert verdict(table, batch(1)) is FINE


def test_an_expired_producer_is_not_held_to_the_sequences_of_its_last_transaction():
    table = ProducerTable(0)
    for sequence in (0, 1):
        table.expect(1, 0, sequence)
        write(table, sequence)
    mark(table)
    assert [table.expire(now_ms=100, expiration_ms=1) for _ in range(2)] == [0, 1]
    table.expect(1, 0, 2)
    table.allow(1, 0)
    assert verdict(table, batch(2)) is FINE


def test_only_the_latest_unknown_producers_are_held_to_their_first_sequence(monkeypatch):
    monkeypatch.setattr("raftkafka.storage.replica.producers.PRODUCERS_MAX", 2)
    table = ProducerTable(0)
    for producer in (1, 2, 3):
        table.expect(producer, 0, 0)
        table.allow(producer, 0)
    assert [verdict(table, batch(1, producer=each)) for each in (1, 2, 3)] == [FINE, OUT_OF_ORDER, OUT_OF_ORDER]


def test_a_repeated_marker_that_raises_the_epoch_is_refused_only_within_the_next_transaction():
    table = ProducerTable(0)
    write(table, epoch=1)
    assert code_of(table.check_marker, 1, 1, 3, raises_epoch=True) is ErrorCode.INVALID_PRODUCER_EPOCH
    mark(table, epoch=1)
    assert code_of(table.check_marker, 1, 1, 3, raises_epoch=True) is FINE


def test_a_transaction_is_stable_only_once_its_marker_is_committed():
    table = ProducerTable(0)
    write(table)
    mark(table)
    assert [table.stable_below(each) for each in (1, 2)] == [0, 2]


def test_a_full_table_evicts_only_for_a_new_producer_and_never_an_open_transaction():
    table = ProducerTable(0)
    table.capacity = 2
    for producer in (1, 2, 3):
        write(table, producer=producer)
    mark(table, producer=2)
    write(table, 1, producer=3)
    assert set(table.entries) == {1, 2, 3}
    write(table, producer=4)
    assert set(table.entries) == {1, 3, 4}


def test_a_marker_postpones_the_expiry_of_its_producer():
    table = ProducerTable(0)
    write(table)
    mark(table, time_ms=50)
    assert [table.expire(now_ms=each, expiration_ms=10) for each in (59, 59, 60)] == [0, 0, 1]


def test_an_entry_describes_its_last_batch_or_else_its_marker():
    batches = (Written(0, 1, 10, 11, 5), Written(2, 4, 20, 22, 7))
    for entry, described in [
        (ProducerEntry(0, batches), (4, 22, 7)),
        (ProducerEntry(0, batches, marked_ms=9), (4, 22, 9)),
        (ProducerEntry(0, (), marked_ms=9), (-1, -1, 9)),
    ]:
        assert (entry.last_sequence, entry.last_offset, entry.timestamp_ms) == described


def test_forgetting_old_batches_spares_newer_ones_higher_ids_and_open_transactions():
    table = ProducerTable(0)
    write(table, producer=1)
    for producer in (2, 3, 4):
        write(table, producer=producer, transactional=False)
    mark(table, producer=3)
    write(table, 1, producer=3, transactional=False)
    table.forget_batches(below=5, ids_below=4)
    kept = {key: [each.base_offset for each in entry.batches] for key, entry in table.entries.items()}
    assert kept == {1: [], 3: [5], 4: [3]}
    assert code_of(table.check_marker, 3, 0, 0) is FINE
