"""What a started pod asks of its cluster: the users of the Secret, and the vote that its ordinal calls for.

Every pod does this for itself, so it needs no hook and works however the manifests were applied.
"""

from __future__ import annotations

import hmac
import json
from pathlib import Path
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.passwords import salt_of, upsertion
from raftkafka.model import rights
from raftkafka.model.api.scram import ScramUpsertion
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.node.main import load_settings
from raftkafka.operations.admin_clients import admin_as_node
from raftkafka.operations.pod.release import RAFT_PORT, Release, secret_files, write_whole
from raftkafka.operations.terminal.output import say

_TIMEOUT_MS: Final = 30_000


async def join_cluster(release: Release, node_id: int) -> None:
    """Repeating the call is harmless. Raises ApiError."""
    settings_file = str(release.settings_file)
    async with admin_as_node(settings_file, _TIMEOUT_MS) as admin:
        if release.leaving_mark.exists():
            await _stay(admin, node_id)
            release.leaving_mark.unlink()
        if release.users:
            await _store_users(admin, release, load_settings(settings_file).cluster_secret)
        if release.metrics_user:
            await admin.create_acls([_right_to_metrics(release.metrics_user)])
        await _settle_vote(admin, release, node_id)


async def _stay(admin: Admin, node_id: int) -> None:
    """The StatefulSet has grown again before the removal of this node was over."""
    if any(each.node_id == node_id for each in (await admin.describe_upkeep()).removing):
        await admin.cancel_drain([node_id])
        say(f"node {node_id} is no longer being removed")


async def _store_users(admin: Admin, release: Release, key: bytes) -> None:
    """Apply what has changed in the Secret since the last call. Users that it never listed are left alone.

    The volume records a keyed hash of each password. The salts are keyed hashes too, so every pod stores the same
    credential: a new salt would fail the logins in progress and end the user's HTTP sessions.
    """
    record = Path(release.volume, "users.json")
    before, after = _recorded(record), {}
    for user, content in secret_files(release.users).items():
        try:
            password = content.decode().rstrip("\r\n")
        except UnicodeDecodeError:
            password = ""
        if not password:
            say(f"user {user} cannot log in: the password in the Secret is empty or not UTF-8")
            continue
        if password.startswith("\ufeff"):
            # Clients that mount the same Secret send the mark, so dropping it would lock them out.
            say(f"the password of user {user} begins with a byte-order mark: save it without one if logins fail")
        after[user] = hmac.new(key, f"record:{user}:{password}".encode(), "sha256").hexdigest()
        if before.get(user) != after[user]:
            await admin.alter_user_scram_credentials(upsertions=credentials(user, password, key))
            say(f"user {user} can log in")
    for user in before.keys() - after.keys():
        try:
            await admin.delete_user(user)
            say(f"user {user} is deleted")
        except ApiError as error:
            # Another pod was faster.
            if error.code is not ErrorCode.RESOURCE_NOT_FOUND:
                raise
    write_whole(record, json.dumps(after).encode())


def credentials(user: str, password: str, key: bytes) -> list[ScramUpsertion]:
    def salt(mechanism: rights.ScramMechanism) -> bytes:
        return salt_of(hmac.digest(key, f"salt:{mechanism.name}:{user}:{password}".encode(), "sha256"))

    return [upsertion(user, password, each, rights.ITERATIONS_MIN, salt(each)) for each in rights.ScramMechanism]


def _recorded(record: Path) -> dict[str, str]:
    return dict(json.loads(record.read_bytes())) if record.exists() else {}


def _right_to_metrics(user: str) -> rights.AclBinding:
    return rights.AclBinding(
        resource_type=rights.AclResourceType.CLUSTER,
        resource_name=rights.CLUSTER_NAME,
        principal=f"{rights.USER_PREFIX}{user}",
        operation=rights.AclOperation.DESCRIBE,
    )


async def _settle_vote(admin: Admin, release: Release, node_id: int) -> None:
    votes = any(each.node_id == node_id for each in (await admin.describe_quorum()).voters)
    if node_id < release.voters and not votes:
        await admin.add_voter(node_id, release.host(node_id), RAFT_PORT)
        say(f"node {node_id} is a voter")
    elif node_id >= release.voters and votes:
        await admin.remove_voter(node_id)
        say(f"node {node_id} is no longer a voter")
