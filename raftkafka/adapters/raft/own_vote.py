"""Knows whether this node may vote, which depends on the identity of its Raft directory.

The voter set records each voter with the id of its directory. Invariant: a node that has lost its Raft files
grants no vote until the log can tell its new directory from the lost one.
"""

from __future__ import annotations

import logging

from raftkafka.adapters.raft.directory import WITHOUT_VOTE_FILE, is_repaired, load_directory_id
from raftkafka.adapters.raft.messages import Message, PreVoteRequest, VoteRequest
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.ports.disk import Disk

_log = logging.getLogger("raftkafka.raft")


class OwnVote:
    """This node's right to vote. `is_in_settings` says whether `controller.quorum.voters` lists the node."""

    def __init__(self, *, quorum: Quorum, is_in_settings: bool, new_directory_id: bytes) -> None:
        self._quorum = quorum
        self._book = quorum.book
        self._is_in_settings = is_in_settings
        self._new_directory_id = new_directory_id
        self.directory_id = b""
        """Empty until `load`."""
        self._has_forgotten = False
        """Whether the directory replaces Raft files that this node has lost."""

    def load(self, disk: Disk, directory: str) -> None:
        """Read the directory's id, or give a new directory one. Call this before the journal is loaded."""
        self.directory_id = load_directory_id(disk, directory, self._new_directory_id)
        if disk.exists(f"{directory}/{WITHOUT_VOTE_FILE}"):
            self._has_forgotten = True
            self._book.leave_out(self._quorum.node_id)

    @property
    def counts(self) -> bool:
        return self._quorum.is_voter and not self._is_withheld

    @property
    def is_lost(self) -> bool:
        """Whether the cluster counts on this node's vote, which has gone with its earlier Raft files."""
        is_left_out = self._has_forgotten and self._is_in_settings and not self._book.index
        return self._quorum.is_replaced or is_left_out or (self._quorum.is_voter and self._is_withheld)

    def ignores(self, message: Message) -> bool:
        """Whether the message asks for a vote that this node must not grant."""
        return self._is_withheld and isinstance(message, VoteRequest | PreVoteRequest)

    def log_if_replaced(self) -> None:
        """Tell the operator if the voter set records another directory for this node."""
        if self._quorum.is_replaced and not is_repaired(self.directory_id):
            _log.error(
                "node %d is a voter with another disk than this one: it follows without a vote until it is removed from "
                "the voters and added again, by an operator or by controller.quorum.auto.rejoin.enable",
                self._quorum.node_id,
            )

    @property
    def _is_withheld(self) -> bool:
        """True until the log distinguishes this node's disk from the one it lost. The node may already have voted in
        the term, and may have acknowledged entries that it no longer has.
        """
        if not self._has_forgotten:
            return False
        own = [each for each in self._book.current if each.node_id == self._quorum.node_id]
        is_distinguished = self._book.index > 0 and all(each.directory_id for each in own)
        return not is_distinguished
