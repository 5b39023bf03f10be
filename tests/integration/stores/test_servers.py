"""The store of `s3://` URLs against real servers."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import logging
import subprocess
from xml.etree import ElementTree

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.ports.object_store import StoreError
from raftkafka.testing import Cluster
from tests.integration.stores.contract import check, opened, why_unfit
from tests.integration.stores.life import live_through
from tests.integration.stores.logins import WRONG
from tests.support.security.certificates import certify
from tests.support.stores.object_stores import ACCESS_KEY, REGION, SECRET_KEY, MinIO, SeaweedFS, isolated
from tests.support.stores.tiers import QUICK, TIERED, until_remote
from tests.support.waiting import eventually


@isolated
@pytest.mark.nightly
@pytest.mark.timeout(300)
async def test_seaweedfs_keeps_the_contract(tmp_path):
    with SeaweedFS(tmp_path) as server:
        await check(opened(server.properties("one/two")), many=1_100)
        assert server.objects() == {}


@isolated
async def test_minio_keeps_the_contract_and_a_wrong_setting_is_named(tmp_path, monkeypatch):
    with MinIO(tmp_path) as server:
        # Settings take precedence over the platform's variables, and do not mix with them.
        for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"):
            monkeypatch.setenv(name, "of-the-platform")
        monkeypatch.setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1")
        await check(store := opened(server.properties("one/two")), many=300)
        for _ in range(50):
            await store.probe()  # each refused swap costs a connection
        for key, (value, cause) in WRONG.items():
            text = await why_unfit({**server.properties(), key: value})
            assert cause in text
            assert f"check {key}" in text
            assert "made-up" not in text
            assert "another" not in text

        monkeypatch.setenv("AWS_ACCESS_KEY_ID", ACCESS_KEY)
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET_KEY)
        monkeypatch.delenv("AWS_SESSION_TOKEN")
        await opened({key: value for key, value in server.properties().items() if not key.endswith("key")}).probe()
        assert server.objects() == {}


def create_locked_bucket(server):
    """Switch to the new bucket `locked`, in which no version of an object can be deleted for a day."""
    rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
    lock = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
    digest = base64.b64encode(hashlib.md5(lock.encode(), usedforsecurity=False).digest()).decode()
    login = ["--aws-sigv4", f"aws:amz:{REGION}:s3", "-u", f"{ACCESS_KEY}:{SECRET_KEY}"]
    put = ["curl", "-sSf", "--noproxy", "*", "-X", "PUT", *login, "-H", "x-amz-content-sha256:UNSIGNED-PAYLOAD"]
    url = f"{server.endpoint}/locked"
    subprocess.run([*put, "-H", "x-amz-bucket-object-lock-enabled:true", url], check=True)
    headers = ["-H", f"content-md5:{digest}", "-H", "content-type:application/xml"]
    subprocess.run([*put, *headers, "--data-binary", lock, f"{url}?object-lock="], check=True)
    server.bucket = "locked"


@isolated
async def test_minio_with_object_lock_keeps_the_contract_and_takes_a_tier(tmp_path):
    with MinIO(tmp_path) as server:
        await asyncio.to_thread(create_locked_bucket, server)
        properties = {**QUICK, **server.properties("a")}
        await check(opened(properties), many=10)
        async with Cluster(nodes=1, properties=properties) as cluster, Admin(cluster.bootstrap) as admin:
            await cluster.create_topic("t", configs=TIERED)
            async with Producer(cluster.bootstrap) as producer:
                for number in range(30):
                    await producer.send("t", b"%500d" % number)
            await until_remote(admin, TopicPartition("t", 0), 30)
            assert [int(each.value) for each in await cluster.records("t")] == list(range(30))


@isolated
@pytest.mark.nightly
@pytest.mark.timeout(600)
async def test_a_cluster_tiers_saves_and_is_restored_on_minio_with_object_lock(tmp_path):
    with MinIO(tmp_path) as server:
        await asyncio.to_thread(create_locked_bucket, server)
        await live_through(server.properties("site"), server.objects)
        # The deleted restore points are only hidden, and the lock protects them.
        versions = ElementTree.fromstring(server.request("GET", "?prefix=site%2Fpoints&versions="))
        name = versions.findtext("{*}DeleteMarker/{*}Key")
        (hidden,) = [each for each in versions.iterfind("{*}Version") if each.findtext("{*}Key") == name]
        path = f"/{name}?versionId={hidden.findtext('{*}VersionId')}"
        assert server.request("DELETE", path) is None
        assert server.request("GET", path)


async def check_new_secret(properties, file):
    """The file is read again once the store refuses the key, and only then."""
    file.write_text("made-up-and-revoked")
    store = opened(properties)
    for spoil in (file.unlink, file.touch, lambda: file.write_text(SECRET_KEY)):
        spoil()
        with pytest.raises(StoreError, match="the signature is refused"):
            await store.get_versioned("none")
    await store.probe()
    file.write_text("made-up-for-the-next-start")
    await store.probe()
    file.write_text(f"{SECRET_KEY}\n")


@isolated
async def test_a_cluster_tiers_over_tls_with_a_private_authority_and_a_secret_file(tmp_path, caplog):
    caplog.set_level(logging.INFO)
    authority = certify("authority")
    own = certify("store", issuer=authority)
    (certificates := tmp_path / "certs").mkdir()
    (certificates / "public.crt").write_bytes(own.pem)
    (certificates / "private.key").write_bytes(own.key_pem)
    (tmp_path / "ca.pem").write_bytes(authority.pem)
    (tmp_path / "secret").write_text(f"{SECRET_KEY}\n")
    with MinIO(tmp_path) as server:
        properties = {**QUICK, **server.properties("a"), "object.store.secret.key.file": str(tmp_path / "secret")}
        del properties["object.store.secret.key"]
        assert "check object.store.ca.file" in await why_unfit(properties)
        properties["object.store.ca.file"] = str(tmp_path / "ca.pem")
        await check_new_secret(properties, tmp_path / "secret")
        async with Cluster(nodes=1, properties=properties) as cluster, Admin(cluster.bootstrap) as admin:
            await cluster.create_topic("t", configs=TIERED)
            async with Producer(cluster.bootstrap) as producer:
                for number in range(30):
                    await producer.send("t", b"%500d" % number)
            await until_remote(admin, TopicPartition("t", 0), 30)
            assert [int(each.value) for each in await cluster.records("t")] == list(range(30))
            await admin.delete_topics(["t"])

            async def is_swept():
                return not any("/topics/" in name for name in await asyncio.to_thread(server.objects))

            await eventually(is_swept, "the objects are deleted")
    assert "made-up" not in caplog.text
