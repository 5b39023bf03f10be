"""How two nodes prove to each other that they know the cluster secret, without sending it.

Sans-IO. Three messages, HMAC-SHA-256 over both nonces and both identities, so that no proof can be replayed,
reflected or moved to another pair:

    client -> server   client id, client nonce, client's cluster id and directory id
    server -> client   server id, server nonce, server's cluster id and directory id, server's proof
    client -> server   client's proof, and the user it acts for, if any

The secret alone does not prove membership: if both know their cluster's id, it must be the same. The directory id names
the disk of a voter (KIP-853) and is empty if not needed. Nonces are arguments: the caller draws 16 random bytes for
each connection.

While the secret is being changed, a node accepts two values, and the messages stay the same. The server proves the
value that the client's nonce is marked with, or else the one that it uses. The client answers with the same value.
"""

from __future__ import annotations

import hashlib
import hmac
from dataclasses import replace
from typing import Final

from raftkafka.model.cluster_secret import accepted
from raftkafka.model.encoding import cbor
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId

NONCE_BYTES: Final = 16
MESSAGE_MAX_BYTES: Final = 256
ACTING_MAX_BYTES: Final = 4_096
"""Maximum size of a proof that names a user."""
CLUSTER_ID_CHARS_MAX: Final = 64
DIRECTORY_ID_BYTES: Final = 16
PROOF_BYTES: Final = 35
"""The size of a final message that holds only the proof."""
_MARK_BYTES: Final = 4


@frozen
class NodeIdentity:
    """The cluster id and directory id of a node, each empty while unknown."""

    cluster_id: str = ""
    directory_id: bytes = b""


@frozen
class Acting:
    """The user that a node acts for, and the user's address. The connection has that user's permissions, not the
    node's.
    """

    user: str
    host: str


@frozen
class _Side:
    node_id: NodeId
    nonce: bytes
    identity: NodeIdentity

    def fields(self) -> list[object]:
        return [int(self.node_id), self.nonce, self.identity.cluster_id, self.identity.directory_id]

    @staticmethod
    def of(node_id: object, nonce: object, cluster_id: object, directory_id: object) -> _Side:
        assert isinstance(node_id, int)
        assert isinstance(nonce, bytes)
        assert isinstance(cluster_id, str)
        assert isinstance(directory_id, bytes)
        if node_id < 0 or len(nonce) != NONCE_BYTES or len(cluster_id) > CLUSTER_ID_CHARS_MAX:
            raise ProtocolError("malformed node authentication message")
        if len(directory_id) not in (0, DIRECTORY_ID_BYTES):
            raise ProtocolError("malformed node authentication message")
        identity = NodeIdentity(cluster_id=cluster_id, directory_id=directory_id)
        return _Side(node_id=NodeId(node_id), nonce=nonce, identity=identity)


_SIDE: Final = (int, bytes, str, bytes)


def _proof(secret: bytes, role: bytes, client: _Side, server: _Side, acting: Acting | None = None) -> bytes:
    # CBOR separates the fields, so that no two pairs of sides give the same bytes.
    message = (
        b"raftkafka-node\0"
        + role
        + b"\0"
        + cbor.encode([client.fields(), server.fields(), *([] if acting is None else [acting.user, acting.host])])
    )
    return hmac.new(secret, message, hashlib.sha256).digest()


def address_check_nonce(secret: bytes, nonce: bytes) -> bytes:
    """The nonce of a client that leaves after the server's proof. Its last bytes tell the server that this is no failed
    login, and grant nothing. A server that does not know the mark sees an ordinary nonce.
    """
    return _marked(secret, nonce, b"address check")


def history_nonce(secret: bytes, nonce: bytes) -> bytes:
    """The nonce of a node that compares histories on this link. Earlier releases see an ordinary nonce.

    See docs/design/recovery.md.
    """
    return _marked(secret, nonce, b"history")


def tls_mark(secret: bytes) -> str:
    """The ALPN name that a holder of the secret offers, so that no limit delays its TLS handshake.

    The server never selects it. It travels unencrypted, so it grants nothing but the handshake.
    """
    return "raftkafka-" + hmac.digest(secret, b"raftkafka-node\0tls mark", "sha256")[:16].hex()


def _marked(secret: bytes, nonce: bytes, mark: bytes) -> bytes:
    drawn = nonce[:-_MARK_BYTES]
    return drawn + hmac.digest(secret, b"raftkafka-node\0" + mark + b"\0" + drawn, "sha256")[:_MARK_BYTES]


def _compare_histories(secret: bytes, *sides: _Side) -> bool:
    return all(hmac.compare_digest(each.nonce, history_nonce(secret, each.nonce)) for each in sides)


def _check_cluster(own: _Side, peer: _Side) -> None:
    ours, theirs = own.identity.cluster_id, peer.identity.cluster_id
    if ours and theirs and ours != theirs:
        raise ProtocolError(
            f"node {peer.node_id} belongs to cluster {theirs}, node {own.node_id} to cluster {ours}: "
            "they share the cluster secret, but belong to different clusters"
        )


def _fields(message: bytes, *types: type, size_max: int = MESSAGE_MAX_BYTES) -> list[object]:
    value = cbor.decode(message, size_max=size_max)
    if not isinstance(value, list) or [type(field) for field in value] != list(types):
        raise ProtocolError("malformed node authentication message")
    return value


class NodeAuthClient:
    """The side that opened the connection. `expected` pins the server's node id where the caller knows it."""

    def __init__(
        self,
        *,
        secret: bytes,
        node_id: NodeId,
        nonce: bytes,
        expected: NodeId | None = None,
        identity: NodeIdentity | None = None,
        acting: Acting | None = None,
    ) -> None:
        self._secret = secret
        self._own = _Side(node_id=node_id, nonce=nonce, identity=identity or NodeIdentity())
        self._acting = acting
        self._expected = expected
        self.compares_histories = False
        self.peer_identity = NodeIdentity()

    def first(self) -> bytes:
        return cbor.encode(self._own.fields())

    def on_challenge(self, message: bytes) -> tuple[NodeId, bytes]:
        """The server's node id and the message to send back.

        Raises:
            ProtocolError: the server does not know the secret, belongs to another cluster, or is not the node we meant to
                reach.
        """
        *fields, proof = _fields(message, *_SIDE, bytes)
        assert isinstance(proof, bytes)
        server = _Side.of(*fields)
        for secret in accepted(self._secret):
            if hmac.compare_digest(proof, _proof(secret, b"server", self._own, server)):
                break
        else:
            raise ProtocolError("the other node does not know this cluster's secret")
        _check_cluster(self._own, server)
        if self._expected is not None and server.node_id != self._expected:
            raise ProtocolError(f"reached node {server.node_id} where node {self._expected} was expected")
        self.peer_identity = server.identity
        self.compares_histories = _compare_histories(secret, self._own, server)
        acting = self._acting
        own = _proof(secret, b"client", self._own, server, acting)
        return server.node_id, cbor.encode([own] if acting is None else [own, acting.user, acting.host])


class NodeAuthServer:
    """The side that accepted the connection. With `for_users` set, a node may act for a user: see `acting` after the
    proof.
    """

    def __init__(
        self,
        *,
        secret: bytes,
        node_id: NodeId,
        nonce: bytes,
        identity: NodeIdentity | None = None,
        for_users: bool = False,
    ) -> None:
        self._for_users = for_users
        self.acting: Acting | None = None
        self._secret = secret
        self._own = _Side(node_id=node_id, nonce=nonce, identity=identity or NodeIdentity())
        self._client: _Side | None = None
        self.compares_histories = False
        self.peer_identity = NodeIdentity()

    def on_first(self, message: bytes) -> bytes:
        """The challenge to send back. Raises ProtocolError for anything malformed."""
        client = _Side.of(*_fields(message, *_SIDE))
        if self._client is not None:
            raise ProtocolError("malformed node authentication message")
        self._client = client
        self._choose_secret(client)
        return cbor.encode([*self._own.fields(), _proof(self._secret, b"server", client, self._own)])

    def _choose_secret(self, client: _Side) -> None:
        """Marks count only under the secret of the proofs, so both ends agree on whether they compare histories."""
        for secret in accepted(self._secret)[1:]:
            marked = history_nonce(secret, client.nonce), address_check_nonce(secret, client.nonce)
            if any(hmac.compare_digest(client.nonce, each) for each in marked):
                if _compare_histories(self._secret, self._own):
                    self._own = replace(self._own, nonce=history_nonce(secret, self._own.nonce))
                self._secret = secret

    @property
    def is_address_check(self) -> bool:
        """Whether the client has announced with `address_check_nonce` that it will send no proof."""
        client = self._client
        return client is not None and hmac.compare_digest(client.nonce, address_check_nonce(self._secret, client.nonce))

    def on_proof(self, message: bytes) -> NodeId:
        """The node id that the client has proved.

        Raises:
            ProtocolError: the client does not know the secret, or belongs to another cluster.
        """
        if self._client is None:
            raise ProtocolError("node authentication out of order")
        proof, acting = self._split(message)
        if not hmac.compare_digest(proof, _proof(self._secret, b"client", self._client, self._own, acting)):
            raise ProtocolError("the other node does not know this cluster's secret")
        _check_cluster(self._own, self._client)
        self.peer_identity = self._client.identity
        self.compares_histories = _compare_histories(self._secret, self._own, self._client)
        self.acting = acting
        return self._client.node_id

    def _split(self, message: bytes) -> tuple[bytes, Acting | None]:
        if not self._for_users or len(message) <= PROOF_BYTES:
            (proof,) = _fields(message, bytes)
            assert isinstance(proof, bytes)
            return proof, None
        proof, user, host = _fields(message, bytes, str, str, size_max=ACTING_MAX_BYTES)
        assert isinstance(proof, bytes)
        assert isinstance(user, str)
        assert isinstance(host, str)
        return proof, Acting(user=user, host=host)
