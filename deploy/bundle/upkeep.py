"""What `rk deploy --install` reads and changes on a machine, besides the installation of a bundle."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import os
import pwd
import shutil
import subprocess
from pathlib import Path
from typing import Final

from . import builds, own_settings
from .contents import LOGINS, MANIFEST, SECRET, STORE_SECRET, TRUSTED
from .directories import Directories
from .machine import Machine, Owners, replace_file
from .service import Service

USER: Final = "raftkafka"
ALSO_ACCEPTED: Final = f"{SECRET}.also-accepted"
ROTATION: Final = f"{SECRET}.rotation"
"""Exists while the secret is being changed, and has the digest of the new one."""


def facts(machine: Machine, node_id: int | None) -> dict[str, object]:
    """The machine's node, or the node with this id if it has no bundle. Files are in Base64."""
    record = machine.record()
    node_id = record.get("node_id", node_id or 0)
    settings = f"server-{node_id}.properties"
    names = (settings, f"node-{node_id}.pem", TRUSTED, SECRET, ALSO_ACCEPTED, ROTATION, STORE_SECRET, LOGINS)
    files = {name: (machine.etc / name).read_bytes() for name in names if (machine.etc / name).is_file()}
    user_id = None
    with contextlib.suppress(KeyError):
        user_id = pwd.getpwnam(USER).pw_uid
    return {
        "record": record,
        "files": {name: base64.b64encode(content).decode() for name, content in files.items()},
        "own_keys": own_settings.own_keys(files.get(settings, b""), record["settings"]) if "settings" in record else [],
        "has_data": Directories(machine.settings(node_id), machine, node_id).has_data,
        "may_found": machine.founding_file(node_id).exists(),
        "lacks_share": _share_file(machine).exists(),
        "further_nodes": sorted(machine.node_ids() - {node_id}),
        "user_id": user_id,
        "earlier_store_secrets": [
            hashlib.sha256(each.read_bytes()).hexdigest() for each in machine.etc.glob(f"{STORE_SECRET}.before-*")
        ],
        "build": builds.installed(machine),
        "builds": builds.complete(machine),
        **Service(machine, node_id).state(),
    }


def set_secrets(machine: Machine, node_id: int, given: Path, owners: Owners) -> None:
    """Take a step of a rotation. The directory `given` has the secret, the one that is also accepted, and the new one."""
    service = Service(machine, node_id)
    service.mark_outdated()
    replace_file(
        machine.etc / ROTATION, hashlib.sha256((given / "new").read_bytes()).hexdigest().encode(), owners, 0o640
    )
    if (given / ALSO_ACCEPTED).exists():
        replace_file(machine.etc / ALSO_ACCEPTED, (given / ALSO_ACCEPTED).read_bytes(), owners, 0o640)
    replace_file(machine.etc / SECRET, (given / SECRET).read_bytes(), owners, 0o640)
    if not (given / ALSO_ACCEPTED).exists():
        (machine.etc / ALSO_ACCEPTED).unlink(missing_ok=True)
    service.mark_outdated()


def end_rotation(machine: Machine) -> None:
    (machine.etc / ROTATION).unlink(missing_ok=True)


def note(machine: Machine, notes: str, owners: Owners) -> None:
    """Add a JSON object to the record: what the description has beyond the bundles."""
    replace_file(
        machine.etc / MANIFEST, json.dumps(machine.record() | json.loads(notes), indent=2).encode(), owners, 0o640
    )


def note_share(machine: Machine, *, is_lacking: bool) -> None:
    """Remember that the node is new and has yet to get its share of the partitions, so that a later run can start that."""
    if is_lacking:
        machine.state.mkdir(exist_ok=True)
        _share_file(machine).touch()
    else:
        _share_file(machine).unlink(missing_ok=True)


def retire(machine: Machine, node_id: int) -> None:
    """Stop the node for good, and delete the secrets that no other node here needs. Data and settings stay."""
    Service(machine, node_id).disable()
    secrets = [f"node-{node_id}.pem", LOGINS]
    is_alone = not any(machine.units.glob("*.wants/raftkafka@*.service"))
    if is_alone:
        secrets += [SECRET, STORE_SECRET]
    for path in [each for name in secrets for each in machine.etc.glob(f"{name}*")]:
        path.unlink()
    shutil.rmtree(machine.drop_in(node_id).parent, ignore_errors=True)
    if is_alone:
        subprocess.run(["bash", Path(__file__).parents[1] / "uninstall.sh"], check=True, stdout=subprocess.DEVNULL)
    os.unlink(machine.etc / MANIFEST)  # last, because a later run retires only a machine that has this record


def _share_file(machine: Machine) -> Path:
    return machine.state / "lacks-share"
