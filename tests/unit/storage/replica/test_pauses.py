from raftkafka.storage.replica.pauses import Pauses


def test_only_the_latest_pause_of_a_partition_ends_it():
    pauses = Pauses()
    for key, until in (("a", 1), ("b", 2), ("c", 3), ("a", 4)):
        pauses.begin(key, until=until)
    pauses.end("b")
    assert list(pauses.take_ended(3)) == ["c"]
    assert ("a" in pauses, len(pauses), pauses.next_end()) == (True, 1, 4)
    assert list(pauses.take_ended(4)) == ["a"]
    assert pauses.next_end() == float("inf")
