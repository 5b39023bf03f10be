"""The response that refuses a whole request with one error. Layer 0."""

from __future__ import annotations

from typing import Any

from raftkafka.model.api import Request, response_of
from raftkafka.model.api.acls import AclCreation, AclDeletion, CreateAcls, DeleteAcls
from raftkafka.model.api.configs import AlteredResource, IncrementalAlterConfigs
from raftkafka.model.api.partitions import CreatePartitions, GrownTopic
from raftkafka.model.api.quotas import AlterClientQuotas, AlteredQuota
from raftkafka.model.api.scram import AlteredUser, AlterUserScramCredentials
from raftkafka.model.api.topics import CreatedTopic, CreateTopics, DeletedTopic, DeleteTopics
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced


def refusal_of(request: Request, error: ApiError) -> Any:
    """A response without an error code of its own repeats the error in each row. May pause."""
    response: Any = response_of(type(request))
    why: dict[str, Any] = {"error_code": error.code, "error_message": error.message}
    match request:
        case CreateTopics():
            return response(topics=tuple([CreatedTopic(name=each.name, **why) for each in sliced(request.topics)]))
        case CreatePartitions():
            return response(topics=tuple([GrownTopic(name=each.name, **why) for each in sliced(request.topics)]))
        case DeleteTopics():
            topics = [
                DeletedTopic(name=each.name, topic_id=each.topic_id or NO_TOPIC_ID, **why)
                for each in sliced(request.topics)
            ]
            return response(topics=tuple(topics))
        case IncrementalAlterConfigs():
            resources = [
                AlteredResource(resource_type=each.resource_type, resource_name=each.resource_name, **why)
                for each in sliced(request.resources)
            ]
            return response(resources=tuple(resources))
        case AlterClientQuotas():
            entries = [AlteredQuota(entity=each.entity, **why) for each in sliced(request.entries)]
            return response(entries=tuple(entries))
        case CreateAcls():
            return response(results=(AclCreation(**why),) * len(request.creations))
        case DeleteAcls():
            return response(filter_results=(AclDeletion(**why),) * len(request.filters))
        case AlterUserScramCredentials():
            names = [each.name for changes in (request.deletions, request.upsertions) for each in changes]
            return response(results=tuple([AlteredUser(user=name, **why) for name in sliced(dict.fromkeys(names))]))
    return response(**why) if "error_message" in response.__dataclass_fields__ else response(error_code=error.code)
