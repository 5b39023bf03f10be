"""Writes derived files without losing an operator's edits.

A file is unedited if it is what the last run here has written, or what the description gave before this run. The second
holds for files that came through git. Edits of a node's settings move into the description, if it can take them. Any other
edit stays as long as the derived content is the same. If both have changed, the operator decides.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, NamedTuple

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy import node_settings
from raftkafka.operations.deploy.cluster import FILE, Cluster, Node
from raftkafka.operations.deploy.contents import File, settings_name
from raftkafka.operations.private_files import PRIVATE, PUBLIC, replace_file, save_copy

_RECORD: Final = "secrets/written.json"
"""The digest of each file, and the nodes' settings. It is secret because a digest would let a reader guess a password."""
_SETTINGS: Final = "settings"


class Moved(NamedTuple):
    """A description with the edits that it can take. `left` names the settings files whose edits it cannot."""

    cluster: Cluster
    notes: tuple[str, ...] = ()
    left: frozenset[str] = frozenset()


def with_edited_settings(directory: Path, cluster: Cluster, *, has_store_secret: bool) -> Moved:
    """Only reads. Raises ConfigurationError."""
    record, notes, left = _recorded(directory), [], set()

    def edited(node: Node) -> Node:
        name = settings_name(node)
        path = directory / name
        if not path.exists() or _digest(content := read_bounded(path, SETTINGS)) == record.get(name):
            return node
        if b"\n<<<<<<< " in content:
            raise ConfigurationError(f"{path} has a conflict from git: delete it, and it is written again from {FILE}")
        found = node_settings.values_of(content, str(path))
        text = node_settings.text_of(cluster, node, has_store_secret=has_store_secret)
        derived = node_settings.values_of(text.encode(), FILE)
        written = record.get(_SETTINGS, {}).get(node.host, {})
        if name in record and not _can_move(found, derived, written):
            left.add(name)
            return node
        # A value that the last run has written is no edit, even if the description has changed since.
        # Without a record, a missing key may be one that the file has never got.
        edits = node_settings.differences(derived, found)
        edits = {key: value for key, value in edits.items() if value != written.get(key)}
        if edits:
            notes.append(f"the edits of {path} are now settings of {node.host} in {FILE}: {', '.join(edits)}")
        return replace(node, settings={**node.settings, **edits})

    nodes = tuple(map(edited, cluster.nodes))
    return Moved(replace(cluster, nodes=nodes), tuple(notes), frozenset(left))


def _can_move(found: Mapping[str, str], derived: Mapping[str, str], written: Mapping[str, str]) -> bool:
    if not written:
        # Release 0.5.0 recorded only digests, which do not tell whether a missing key was deleted.
        if derived.keys() - found.keys():
            return False
        written = derived
    return all(found.get(key) in (derived.get(key), written.get(key)) for key in node_settings.FROM_DESCRIPTION)


class Edits:
    """The constructor only reads. It raises ConfigurationError if a decision is needed and `choice` is None.

    `before` are the files of the description before this run, and `left` is that of `Moved`.
    """

    def __init__(
        self,
        directory: Path,
        cluster: Cluster,
        files: Sequence[File],
        before: Sequence[File],
        choice: str | None,
        *,
        left: Collection[str],
    ) -> None:
        self._directory = directory
        self._files = {file.name: file for file in files}
        self._settings = {settings_name(node): node for node in cluster.nodes}
        self._due: list[File] = []
        self._saved: list[File] = []
        self.notes: list[str] = []
        recorded, earlier = _recorded(directory), {file.name: _digest(file.content) for file in before}
        conflicts = []
        for file in files:
            path, unedited = directory / file.name, {recorded.get(file.name), earlier.get(file.name)}
            found = _digest(read_bounded(path, SETTINGS)) if path.exists() else None
            if found == _digest(file.content):
                continue
            if found is None or found in unedited:
                self._due.append(file)
            elif file.name in self._settings and file.name not in left:
                self._saved.append(file)  # the description has its values by now, but not its comments
            elif recorded.get(file.name, earlier.get(file.name)) == _digest(file.content):
                self.notes.append(f"{path} was edited, and stays as it is: delete it to have it written again")
            elif choice == "replace":
                self._saved.append(file)
            elif choice == "keep":
                self.notes.append(f"{path} was edited, and gets no change from this run")
            else:
                conflicts.append(str(path))
        if conflicts:
            raise ConfigurationError(
                f"this run would change what was edited in {', '.join(conflicts)}: add --edited replace, which saves "
                "a copy, or --edited keep"
            )
        self._due += self._saved

    def content(self, name: str) -> bytes:
        """What a file will have after `write`."""
        file = self._files[name]
        return file.content if file in self._due else read_bounded(self._directory / name, SETTINGS)

    def write(self) -> list[str]:
        """Write the files that are due, and return their names."""
        for file in self._saved:
            path = self._directory / file.name
            self.notes.append(f"the edited {path} is saved as {save_copy(path, 'edited').name}")
        for file in self._due:
            path = self._directory / file.name
            path.parent.mkdir(parents=True, exist_ok=True)
            replace_file(path, file.content, mode=PRIVATE if file.is_secret else PUBLIC)
        # The record comes last. After a crash, each file equals the old record or the derived content.
        record: dict[str, Any] = {name: _digest(file.content) for name, file in self._files.items()}
        record[_SETTINGS] = {
            node.host: node_settings.values_of(self._files[name].content, name) for name, node in self._settings.items()
        }
        if record != _recorded(self._directory):
            replace_file(self._directory / _RECORD, json.dumps(record, indent=2).encode())
        return [file.name for file in self._due]


def has_written(directory: Path, name: str) -> bool:
    """Whether the last run with this copy of `secrets/` has given the bundles a file of this name."""
    return any(each.endswith(f"/{name}") for each in _recorded(directory))


def _recorded(directory: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(read_bounded(directory / _RECORD, SETTINGS)))
    except FileNotFoundError, ValueError, TypeError, RecursionError:
        return {}


def _digest(content: bytes) -> str:
    # git may have changed the line ends.
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()
