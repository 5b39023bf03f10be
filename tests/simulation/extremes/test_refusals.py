"""The error codes for values that the metadata, a coordinator's log or the protocol between nodes cannot hold."""

import pytest

from raftkafka.adapters.raft import serializer, voters
from raftkafka.model.errors import ErrorCode
from raftkafka.ports.consensus import RaftVoter
from raftkafka.services.zookeeper import digest
from tests.simulation.extremes.messages import REQUESTS, built, kafka_versions
from tests.simulation.extremes.site import Site
from tests.simulation.extremes.story import quota
from tests.simulation.extremes.values import Values

LONG = "x" * 40_000


def lags(least):
    return {"topics": {"name": "t", "configs": (("min.compaction.lag.ms", least), ("max.compaction.lag.ms", "9"))}}


@pytest.mark.parametrize(
    ("api", "fields", "target", "code"),
    [
        ("CreateTopics", lags("+-0"), 1, ErrorCode.INVALID_CONFIG),
        ("CreateTopics", lags("\x1c+10"), 1, ErrorCode.INVALID_CONFIG),
        ("CreateTopics", lags(" +1"), 1, ErrorCode.NONE),
        ("CreateTopics", lags(LONG), 1, ErrorCode.INVALID_CONFIG),
        ("CreateTopics", lags(LONG), 2, ErrorCode.INVALID_REQUEST),
        ("AlterClientQuotas", {"entries": quota("user", "u", key=LONG, remove=True)}, 1, ErrorCode.NONE),
        ("AlterClientQuotas", {"entries": quota("ip", f"::1%{LONG}", value=1.0)}, 1, ErrorCode.INVALID_REQUEST),
        ("InitProducerId", {"transactional_id": LONG, "transaction_timeout_ms": 1_000}, 1, ErrorCode.INVALID_REQUEST),
    ],
)
def test_the_error_code(api, fields, target, code):
    site, request = Site(Values(0)), built(REQUESTS[api], fields)

    async def scenario():
        await site.start()
        return await site.send(request, kafka_versions(request)[-1], target, -1)

    assert site.nodes.run(scenario())[0] is code
    assert (site.faults, site.nodes.loop_errors) == ([], [])


@pytest.mark.release
def test_a_node_outlives_metadata_that_is_too_large_for_a_snapshot(monkeypatch, caplog):
    site = Site(Values(0))
    caplog.set_level("INFO", logger="raftkafka")
    monkeypatch.setattr(serializer, "TOO_LARGE_RETRY_S", 1.0)

    async def change_until(logged):
        for rate in range(1, 2_000):
            assert await site.ask("AlterClientQuotas", entries=quota("user", "u", value=float(rate)))
            if logged in caplog.text:
                return
        pytest.fail(f"no node has logged {logged!r}")

    async def scenario():
        await site.start()
        with monkeypatch.context() as patch:
            patch.setattr(serializer, "SNAPSHOT_MAX_BYTES", 100)
            await change_until("no snapshot at entry")
        await change_until("took a snapshot")
        await site.check_restart()

    site.nodes.run(scenario())
    assert (site.faults, site.nodes.loop_errors) == ([], [])


def test_a_zookeeper_identity_fits_into_a_forwarded_change():
    assert digest.proved(digest.Auth(scheme="digest", auth=f"{LONG}:password".encode())) is None


def test_a_long_host_of_a_voter_is_read_but_never_written():
    stored = (RaftVoter(node_id=1, host="x" * 20_000, port=1, directory_id=b""),)
    assert voters.decode(voters.encode(stored)) == stored
    assert "255 characters" in voters.why_unreadable(stored)
    assert voters.why_unreadable((RaftVoter(node_id=1, host="x", port=0, directory_id=b""),))
