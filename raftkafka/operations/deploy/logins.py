"""The first logins of a deployed cluster: the administrator, and Prometheus, which may only look.

A bundle has salted credentials and no passwords. Each node offers them at every start. Invariant: only a cluster without
users and without other ACLs takes them, so a changed password or a deleted user never comes back.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.client.admin.admin import Admin
from raftkafka.model import rights
from raftkafka.model.api.scram import ScramUpsertion
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.admin_clients import client_as_node
from raftkafka.operations.pod.joining import credentials
from raftkafka.operations.terminal.output import say

ADMIN: Final = "admin"
PROMETHEUS: Final = "prometheus"
FILE: Final = "logins.json"
_TIMEOUT_MS: Final = 60_000
_RIGHT_TO_LOOK: Final = rights.AclBinding(
    resource_type=rights.AclResourceType.CLUSTER,
    resource_name=rights.CLUSTER_NAME,
    principal=f"{rights.USER_PREFIX}{PROMETHEUS}",
    operation=rights.AclOperation.DESCRIBE,
)


def encode(passwords: Mapping[str, str], cluster_secret: bytes) -> str:
    """The same passwords give the same text, so all nodes store the same credentials.

    The salts are keyed with the secret: any client can ask for a salt, and must not be able to test a guess against it.
    """
    rows = [
        {
            "user": each.name,
            "mechanism": int(each.mechanism),
            "iterations": each.iterations,
            "salt": each.salt.hex(),
            "salted_password": each.salted_password.hex(),
        }
        for user, password in passwords.items()
        for each in credentials(user, password, cluster_secret)
    ]
    return json.dumps(rows, indent=2) + "\n"


def _read(path: Path) -> list[ScramUpsertion]:
    try:
        return [
            ScramUpsertion(
                name=row["user"],
                mechanism=row["mechanism"],
                iterations=row["iterations"],
                salt=bytes.fromhex(row["salt"]),
                salted_password=bytes.fromhex(row["salted_password"]),
            )
            for row in json.loads(read_bounded(path, SETTINGS))
        ]
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise ConfigurationError(f"{path} is damaged: install the bundle again") from error


async def create_first_logins(server_properties: str) -> None:
    """Offer the logins beside these settings to the node's cluster. Raises ApiError while it has no controller."""
    upsertions = _read(Path(server_properties).with_name(FILE))
    _, client = client_as_node(server_properties, _TIMEOUT_MS)
    async with client as admin:
        if not await _is_new(admin):
            return
        # The users come last, because they mark the work as done.
        await admin.create_acls([_RIGHT_TO_LOOK])
        await admin.alter_user_scram_credentials(upsertions=upsertions)
    say(f"the users {ADMIN} and {PROMETHEUS} can log in")


async def _is_new(admin: Admin) -> bool:
    # A node answers these only once it has the current metadata, so an empty disk does not pass for a new cluster.
    if await admin.describe_user_scram_credentials():
        return False
    return set(await admin.describe_acls()) <= {_RIGHT_TO_LOOK}
