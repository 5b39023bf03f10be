"""The ACLs and quotas of a link's source, with what it says of their origins (docs/design/links.md).

Only raftkafka names origins. `copies` are the rights that the source has copied from the asking cluster, and that no
client has changed there. `inherited` are those that a promotion has made the source's, even if it has removed them since.
`founded_ms` tells the source from a later cluster with the same id.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field

from raftkafka.model.api.quotas import DescribedQuota, QuotaSubject
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclBinding


@frozen
class SourceAcls:
    """The mappings are sets with an order, so that a plan does not depend on hashes."""

    cluster_id: str = ""
    founded_ms: int = 0
    acls: Mapping[AclBinding, None] = field(default_factory=dict)
    copies: Mapping[AclBinding, None] = field(default_factory=dict)
    inherited: Mapping[AclBinding, None] = field(default_factory=dict)
    has_taken_over: bool = False
    """Whether the source has promoted a link from the asking cluster, even one without ACLs."""


@frozen
class SourceQuotas:
    """The parts of each entity are sorted, and so are its values."""

    cluster_id: str = ""
    founded_ms: int = 0
    quotas: Mapping[DescribedQuota, None] = field(default_factory=dict)
    copies: Mapping[QuotaSubject, None] = field(default_factory=dict)
    inherited: Mapping[QuotaSubject, None] = field(default_factory=dict)
