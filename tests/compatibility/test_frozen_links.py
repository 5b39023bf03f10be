"""A node starts on the link of an earlier commit: it logs in at the source, and each topic goes on as it was."""

from contextlib import closing

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.adapters.raft.snapshot import SnapshotStore
from raftkafka.client import Admin, ApiError, Producer
from raftkafka.metadata import snapshot
from raftkafka.metadata.links import origin_of
from raftkafka.model.api.links import LinkState, SourceAccess
from raftkafka.model.api.quotas import QuotaAlteration, QuotaOperation
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclFilter
from tests.compatibility import fill_links as fill
from tests.support.archives import FROZEN, Archive
from tests.support.waiting import eventually

pytestmark = pytest.mark.release


def links_in_snapshot(directory):
    with closing(OsDisk()) as disk:
        found = SnapshotStore(disk, str(directory / "__cluster_metadata")).load()
    return {} if found is None else snapshot.decode(found.state).links


@pytest.mark.parametrize("archive", [Archive(each) for each in sorted(FROZEN.glob("*/links.tar.xz"))], ids=str)
async def test_credentials_topics_and_copied_rights_survive(archive, new_cluster, tmp_path):
    archive.unpack(tmp_path)
    assert not links_in_snapshot(tmp_path / "node-journal")
    port = int(links_in_snapshot(tmp_path / "node-snapshot")[fill.LINK].settings.bootstrap_servers.rpartition(":")[2])
    clusters = []
    # The source comes first: if its port is taken, the test ends before a link connects to it.
    for name in (fill.SOURCE, *fill.FOLLOWERS):
        clusters.append(cluster := new_cluster(1))
        fill.configure(cluster, name, tmp_path, port)
        cluster.start()
        await cluster.ready()
    source, *followers = clusters
    for each in followers:
        await check_stored(each, port)
        if Archive(archive.path.with_name("killed.tar.xz")).manifest["feature_level"] >= fill.MEMORY_LEVEL:
            await check_memory(each, source)

    async with Admin(source.bootstrap) as admin, Producer(source.bootstrap) as producer:
        for topic in fill.STATES:
            await producer.send_and_wait(topic, b"later")
        # Only an offset that is known to be a copy may move back.
        await admin.alter_consumer_group_offsets(fill.GROUP, {fill.READ: fill.OFFSET - 1})
        await admin.delete_acls([AclFilter()])
        removal = QuotaOperation(key=fill.QUOTA.key, remove=True)
        await admin.alter_client_quotas([QuotaAlteration(entity=fill.QUOTA_ENTITY, operations=(removal,))])
    for each in followers:
        await check_follows(each)


async def check_stored(cluster, port):
    async with Admin(cluster.bootstrap) as admin:
        [link] = await admin.describe_links(fill.LINK)
        assert (link.name, link.state, link.settings) == (fill.LINK, LinkState.ACTIVE, fill.settings(port))
        assert (link.security_protocol, link.acl_count, link.quota_count) == ("SASL_PLAINTEXT", 1, 1)
        assert {each.name: each.state for each in link.topics} == fill.STATES
        assert "created again" in next(each.problem for each in link.topics if each.name == "stopped")
        assert set(await admin.describe_acls(AclFilter())) == {fill.COPIED_ACL, fill.OWN_ACL}
        assert [each.entity for each in await admin.describe_client_quotas()] == [fill.QUOTA_ENTITY]
        assert await fill.committed(admin) == {fill.READ: fill.OFFSET}


async def check_memory(cluster, source):
    async with Admin(cluster.bootstrap) as admin:
        [former] = await admin.describe_links(fill.FORMER_LINK)
    assert any(repr(fill.HANDED_OVER) in each for each in former.notes)
    sources = KafkaSources(b"")
    with closing(await sources.open(source.bootstrap, sources.seal(SourceAccess()))) as reader:
        founded_ms = (await reader.acls("any")).founded_ms
    assert founded_ms > 0
    origin = origin_of(former.source_cluster_id, founded_ms)
    with closing(await sources.open(cluster.bootstrap, sources.seal(SourceAccess()))) as reader:
        acls, quotas = await reader.acls(origin), await reader.quotas(origin)
    assert (list(acls.copies), list(acls.inherited)) == ([fill.COPIED_ACL], [fill.INHERITED_ACL])
    assert list(quotas.copies) == [fill.QUOTA_ENTITY]


async def check_follows(cluster):
    async def values(topic):
        return [value for _, value in (await cluster.read_all(topic))[0]]

    async with Admin(cluster.bootstrap) as admin:

        async def has_followed():
            rights = list(await admin.describe_acls(AclFilter())), await admin.describe_client_quotas()
            return rights == ([fill.OWN_ACL], []) and await values("copying") == [*fill.VALUES, b"later"]

        await eventually(has_followed, "the link copies the record, and removes only the rights that it has brought")

        async def is_rewound():
            return await fill.committed(admin) == {fill.READ: fill.OFFSET - 1}

        await eventually(is_rewound, "the group's offset follows")
    for topic in fill.STATES:
        async with Producer(cluster.bootstrap) as producer:
            if topic == "promoted":
                await producer.send_and_wait(topic, b"again")
                continue
            with pytest.raises(ApiError) as refused:
                await producer.send_and_wait(topic, b"refused")
            assert refused.value.code is ErrorCode.POLICY_VIOLATION
    assert await values("stopped") == fill.VALUES
    assert await values("promoted") == [*fill.VALUES, fill.AFTER_PROMOTION, b"again"]
