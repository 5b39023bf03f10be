"""The table of routes. Paths are split before they are decoded, because a subject may contain a slash.

Every route that answers GET also answers HEAD. A subject such as `:.NAME:orders`, or a URL that begins with
`/contexts/.NAME`, selects a context. `format=serialized` returns a Protobuf schema as a descriptor, and `format=resolved`
an Avro schema with its references inlined. `verbose=true` makes a compatibility check explain each incompatibility.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final
from urllib.parse import unquote

from raftkafka.schemas import formats
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry import associations, deletion, queries, registration, settings
from raftkafka.services.registry.call import Call
from raftkafka.services.registry.state import State

Handler = Callable[[State, Call], object]
"""Returns a JSON value, an iterator for an array, bytes to send as they are, None for 204, or a coroutine with one of these."""

_CONFIG: Final[dict[str, Handler]] = {
    "GET": settings.config,
    "PUT": settings.set_config,
    "DELETE": settings.delete_config,
}
_MODE: Final[dict[str, Handler]] = {"GET": settings.mode, "PUT": settings.set_mode, "DELETE": settings.delete_mode}
_ROUTES: Final[dict[str, dict[str, Handler]]] = {
    "": {"GET": partial(queries.constant, {})},
    "contexts": {"GET": queries.contexts},
    "contexts/:context": {"DELETE": deletion.delete_context},
    "schemas": {"GET": queries.schemas},
    "schemas/types": {"GET": partial(queries.constant, list(formats.MODULES))},
    "schemas/ids/:id": {"GET": queries.by_id},
    "schemas/ids/:id/schema": {"GET": partial(queries.text, queries.by_id)},
    "schemas/ids/:id/subjects": {"GET": queries.subjects_of_id},
    "schemas/ids/:id/versions": {"GET": queries.versions_of_id},
    "schemas/guids/:guid": {"GET": queries.by_guid},
    "schemas/guids/:guid/ids": {"GET": queries.ids_of_guid},
    "subjects": {"GET": queries.subjects},
    "subjects/:subject": {"POST": registration.lookup, "DELETE": deletion.delete_subject},
    "subjects/:subject/metadata": {"GET": queries.latest_with_metadata},
    "subjects/:subject/versions": {"GET": queries.versions, "POST": registration.register},
    "subjects/:subject/versions/:version": {"GET": queries.version, "DELETE": deletion.delete_version},
    "subjects/:subject/versions/:version/schema": {"GET": partial(queries.text, queries.version)},
    "subjects/:subject/versions/:version/referencedby": {"GET": queries.referenced_by},
    "compatibility/subjects/:subject/versions": {"POST": registration.check},
    "compatibility/subjects/:subject/versions/:version": {"POST": registration.check},
    "config": _CONFIG,
    "config/:subject": _CONFIG,
    "mode": _MODE,
    "mode/:subject": _MODE,
    "associations": {"POST": associations.create},
    "associations/subjects/:subject": {"GET": associations.find},
    "associations/resources/:resourceId": {"GET": associations.find, "DELETE": associations.delete},
    "associations/resources/:resourceNamespace/:resourceName": {"GET": associations.find},
}


def route(method: str, raw_path: str) -> tuple[Handler, dict[str, str]]:
    """The handler of a request, and the parameters in its path."""
    if method == "HEAD":  # The HTTP server leaves out the body.
        method = "GET"
    segments = [unquote(each) for each in raw_path.strip("/").split("/")]
    # Every route also exists below /contexts/NAME.
    is_in_context = segments[0] == "contexts" and len(segments) > 2
    prefix = ["contexts", ":context"] if is_in_context else []
    for template, handlers in _ROUTES.items():
        parameters = _parameters(prefix + template.split("/"), segments)
        if parameters is None:
            continue
        if method not in handlers:
            raise RegistryError(Code.METHOD_NOT_ALLOWED, "HTTP 405 Method Not Allowed")
        return handlers[method], parameters
    raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")


def _parameters(template: list[str], segments: list[str]) -> dict[str, str] | None:
    """None if the path does not fit the template. A name with a colon stands for any segment that is not empty."""
    if len(template) != len(segments):
        return None
    parameters = {}
    for name, segment in zip(template, segments, strict=True):
        if name.startswith(":"):
            if not segment:
                return None
            parameters[name.removeprefix(":")] = segment
        elif segment != name:
            return None
    return parameters
