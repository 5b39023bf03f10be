"""A caller is answered only by a round that began after its call."""

from unittest.mock import Mock

from raftkafka.services.backup.controller.round_requests import REPEAT_S, Outcome, RoundRequests


async def test_the_round_that_is_running_does_not_answer_a_new_caller():
    requests = RoundRequests()
    assert not requests.begin_round()
    first_round = requests.next_round
    assert requests.poll(first_round) == Outcome()
    requests.end_round(Outcome(time_ms=1))
    assert requests.poll(first_round) == Outcome()
    assert requests.begin_round()
    requests.end_round(Outcome(time_ms=2))
    assert requests.poll(first_round) == Outcome(time_ms=2)
    assert not requests.begin_round()


async def test_a_failed_round_is_repeated_after_a_pause_unless_its_problem_lasts():
    for is_lasting in (False, True):
        requests = RoundRequests()
        requests._now = Mock(return_value=0.0)
        requests.begin_round()
        requests.end_round(Outcome(problem="t-0 has no leader", is_lasting=is_lasting))
        assert requests.poll(1).problem == "t-0 has no leader"
        assert not requests.wake.is_set()
        requests._now.return_value = REPEAT_S
        requests.poll(1)
        assert requests.wake.is_set() != is_lasting
