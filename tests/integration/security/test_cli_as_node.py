"""`--server-properties` and the scripts that open their own connections reach a node with TLS, and verify it."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, AuthenticationFailedError
from raftkafka.operations.as_node import as_node
from raftkafka.operations.certificates import issue_into
from raftkafka.operations.kafka_scripts.broker_api_versions import show_versions
from tests.support.nodes.credentials import stranger


async def test_a_certificate_for_the_host_name_alone_is_accepted_and_an_untrusted_one_is_named(new_cluster, tmp_path):
    cluster = new_cluster(1)
    place = cluster.place(1)
    cluster.configure(
        1,
        {
            "listeners": f"SSL://{place.address}",
            "advertised.listeners": f"SSL://localhost:{place.ports.client}",
            "ssl.keystore.location": str(issue_into(tmp_path / "certs", "node", hosts=["localhost"], days=9)),
            "ssl.truststore.location": str(tmp_path / "certs" / "ca.pem"),
            "cluster.secret.file": str(cluster.directory / "cluster.secret"),
        },
    )
    cluster.start()
    await cluster.ready()

    async def topics():
        _, connect = as_node(str(place.properties))
        async with Admin(place.address, connect=connect) as admin:
            return await admin.list_topics()

    assert await topics() == []
    (tmp_path / "client").write_text(f"security.protocol=SSL\nssl.truststore.location={tmp_path}/certs/ca.pem\n")
    assert await show_versions(f"localhost:{place.ports.client}", str(tmp_path / "client")) == 0
    stranger(tmp_path, "other")
    cluster.configure(1, {"ssl.truststore.location": str(tmp_path / "stranger-ca.pem")})
    with pytest.raises(AuthenticationFailedError, match="it is not trusted"):
        await topics()
