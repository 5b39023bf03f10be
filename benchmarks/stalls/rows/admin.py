"""The APIs for the cluster, logins, ACLs, users and quotas."""

from __future__ import annotations

import asyncio

from benchmarks.stalls import contents
from benchmarks.stalls.kafka_forms import KafkaOnly
from benchmarks.stalls.row import Kafka, Row, all_but_one, ask, in_protocols, nothing
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.scene import PASSWORD, PATIENCE_MS, USER, Scene
from raftkafka.client.connection.login import Login
from raftkafka.model.api.acls import CreateAcls, DeleteAcls, DescribeAcls
from raftkafka.model.api.cluster import ApiVersions, DescribeCluster, DescribeQuorum
from raftkafka.model.api.compiled_code import DescribeCompiledCode
from raftkafka.model.api.delegation_tokens import DescribeDelegationToken
from raftkafka.model.api.features import FeatureUpdate, UpdateFeatures
from raftkafka.model.api.node_files import CheckNodeFiles
from raftkafka.model.api.problems import DescribeProblems
from raftkafka.model.api.quotas import (
    AlterClientQuotas,
    DescribeClientQuotas,
    QuotaAlteration,
    QuotaEntityPart,
    QuotaOperation,
)
from raftkafka.model.api.replicas import DescribeReplicas
from raftkafka.model.api.sasl import SaslAuthenticate, SaslHandshake
from raftkafka.model.api.scopes import SECTIONS, SyncScopes
from raftkafka.model.api.scram import (
    AlterUserScramCredentials,
    CheckPasswords,
    DescribeUserScramCredentials,
    PasswordProof,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclFilter

SCRAM = Login(mechanism="SCRAM-SHA-256", user=USER, password=PASSWORD)
EVERY_CLIENT = {"clients": 1_000, "items": nothing}
"""For APIs whose requests have one size: every connection sends one."""


async def _handshakes(scene: Scene, protocol: str) -> None:
    async def shake_hands() -> None:
        link = await scene.connect(protocol)
        await link.ask(SaslHandshake(mechanism=SCRAM.mechanism))
        link.close()

    async with scene.measured():
        await asyncio.gather(*[shake_hands() for _ in range(scene.crowd)])


async def _logins(scene: Scene, protocol: str) -> None:
    async def log_in() -> None:
        await (await scene.connect(protocol)).log_in(SCRAM)

    async with scene.measured():
        await asyncio.gather(*[log_in() for _ in range(scene.crowd)])


async def _same_level(scene: Scene) -> UpdateFeatures:
    level = (await scene.operator.ask(DescribeCluster()))["feature_level"]
    return UpdateFeatures(updates=(FeatureUpdate(feature="metadata.version", max_version_level=level),))


def quota_changes(scene: Scene, *, remove: bool = False) -> list[AlterClientQuotas]:
    """Ten requests, because one may have 1,000 entries."""
    rate = (QuotaOperation(key="producer_byte_rate", value=float(scene.now_ms()), remove=remove),)
    entries = [
        QuotaAlteration(entity=(QuotaEntityPart(entity_type="user", entity_name=name),), operations=rate)
        for name in contents.names("u", scene.size)
    ]
    return [AlterClientQuotas(entries=tuple(entries[at::10]), timeout_ms=PATIENCE_MS) for at in range(10)]


async def _describe_quotas(scene: Scene) -> DescribeClientQuotas:
    await scene.operator.ask_all(quota_changes(scene))
    return DescribeClientQuotas()


def _refused(name: str, key: int, fields: dict[str, object], error: ErrorCode) -> list[Row]:
    """An API that is announced and always refused."""
    return ask(Kafka(name, key), lambda s: KafkaOnly(key, fields), allowed=[error], **EVERY_CLIENT)


_NO_TOKENS = ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED

ROWS = [
    *ask(ApiVersions, lambda s: ApiVersions(), **EVERY_CLIENT),
    *ask(DescribeCluster, lambda s: DescribeCluster(), **EVERY_CLIENT),
    *ask(DescribeQuorum, lambda s: DescribeQuorum(), **EVERY_CLIENT),
    *ask(DescribeReplicas, lambda s: DescribeReplicas(wait_ms=1_000), **EVERY_CLIENT),
    *ask(CheckNodeFiles, lambda s: CheckNodeFiles(), **EVERY_CLIENT),
    *ask(DescribeProblems, lambda s: DescribeProblems(), **EVERY_CLIENT),
    *ask(DescribeCompiledCode, lambda s: DescribeCompiledCode(), **EVERY_CLIENT),
    *ask(UpdateFeatures, _same_level, **EVERY_CLIENT),
    *in_protocols(SaslHandshake, _handshakes),
    *in_protocols(SaslAuthenticate, _logins),
    *ask(DescribeDelegationToken, lambda s: DescribeDelegationToken(), allowed=[_NO_TOKENS], **EVERY_CLIENT),
    *_refused("CreateDelegationToken", 38, {}, _NO_TOKENS),
    *_refused("RenewDelegationToken", 39, {}, _NO_TOKENS),
    *_refused("ExpireDelegationToken", 40, {}, _NO_TOKENS),
    *ask(DescribeAcls, lambda s: DescribeAcls(filter=AclFilter())),
    *ask(
        DeleteAcls,
        contents.delete_acls,
        check=lambda s, got: all(values(got, "matching_acls")),
        spends=("acls",),
    ),
    *ask(CreateAcls, lambda s: CreateAcls(creations=contents.acls(s), timeout_ms=PATIENCE_MS), without="acls"),
    *ask(DescribeUserScramCredentials, lambda s: DescribeUserScramCredentials()),
    *ask(
        DescribeUserScramCredentials,
        lambda s: DescribeUserScramCredentials(users=contents.users(s)),
        "by name",
        items=all_but_one,
    ),
    *ask(
        CheckPasswords,
        lambda s: CheckPasswords(proofs=tuple([PasswordProof(name=each, mechanism=1) for each in contents.users(s)])),
        items=all_but_one,
    ),
    *ask(SyncScopes, lambda s: SyncScopes(prefix="team.", claimed=SECTIONS), items=nothing),
    *ask(AlterUserScramCredentials, contents.delete_users, "deleting", items=all_but_one, spends=("users",)),
    *ask(
        AlterUserScramCredentials,
        lambda s: contents.create_users(contents.users(s)),
        items=all_but_one,
        without="users",
    ),
    *ask(AlterClientQuotas, quota_changes),
    *ask(DescribeClientQuotas, _describe_quotas),
    *ask(AlterClientQuotas, lambda s: quota_changes(s, remove=True), "removing", only="kafka"),
]
