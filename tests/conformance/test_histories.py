"""A node and Apache Kafka answer the histories of fixed seeds alike, and the stored answers are still Kafka's."""

from __future__ import annotations

from contextlib import closing

import pytest

from tests.conformance.histories.brokers import Node, apache_kafka, connected, directory_in_memory
from tests.conformance.histories.judging import Judge, replayed
from tests.conformance.histories.storing import stored
from tests.support.apache_kafka import MISSING
from tests.support.rk import RK

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(MISSING is not None, reason=MISSING or ""),
    pytest.mark.timeout(600),
]


@pytest.fixture(scope="module", params=[False, True], ids=["plain", "rights"])
def with_rights(request):
    return request.param


@pytest.fixture(scope="module")
def apache(with_rights):
    with directory_in_memory() as directory, apache_kafka(directory / "kafka", with_rights=with_rights) as address:
        yield address


async def test_random_histories_show_only_known_differences(apache, with_rights):
    with (
        directory_in_memory() as directory,
        closing(Node(directory / "node", RK, with_rights=with_rights)) as node,
    ):
        async with (
            connected(node.address, is_kafka=False, with_rights=with_rights) as ours,
            connected(apache, is_kafka=True, with_rights=with_rights) as kafka,
        ):
            judge = Judge(ours, kafka, is_repeatable=True)
            await judge.search(range(1, 31 if with_rights else 61))
        assert node.trouble() is None
    for kind, by_seed in judge.found.items():  # a difference that depends on timing may not show again
        print(f"{kind}  (seed {min(by_seed)})\n{by_seed[min(by_seed)]}")
    seeds = {kind: sorted(each) for kind, each in judge.found.items()}
    assert not seeds, (
        f"to shrink one, run: python -m tests.conformance.histories{' --rights' * with_rights} --repeatable --count 1 --first SEED"
    )
    assert not judge.tally.neglected


async def test_the_stored_answers_are_kafkas(apache, with_rights):
    paths = stored(with_rights=with_rights)
    async with connected(apache, is_kafka=True, with_rights=with_rights) as kafka:
        differences = await replayed(paths, kafka)
    assert not {path.name: each.kind for path, each in zip(paths, differences, strict=True) if each}
