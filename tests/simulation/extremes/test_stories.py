"""Every request is refused, or its result survives encoding, a snapshot and a restart."""

import pytest

from tests.simulation.extremes.messages import REQUESTS
from tests.simulation.extremes.run import STORIES, run

READS = {name for name, each in REQUESTS.items() if each.facts.only_reads}
STORE_NOTHING = READS | {
    *("SaslHandshake", "SaslAuthenticate", "OffsetForLeaderEpoch", "ListPartitionReassignments"),
    *("DescribePartitionHistory", "CallShareMembers"),
    "AskRegistry",  # it stores through SyncSchemas
    "Envelope",  # node 2 puts each request that it forwards into one
}


def test_every_api_that_changes_state_has_a_story():
    told = {api for each in STORIES.values() for api in each.apis}
    assert told - STORE_NOTHING == REQUESTS.keys() - STORE_NOTHING, "add it to a story in tests/simulation/extremes/"


@pytest.mark.parametrize("name", STORIES)
def test_extreme_values_cause_no_fault(name):
    assert run(name, 0) == ([], set())


@pytest.mark.nightly
@pytest.mark.parametrize("name", STORIES)
@pytest.mark.parametrize("seed", range(1, 6))
def test_with_more_seeds(name, seed):
    assert not run(name, seed).faults
