"""The subjects and schemas of the cluster's registry.

The registry checks the caller's rights. A subject is a query parameter, because browsers drop the path segment `..`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal
from urllib.parse import quote, urlencode

from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.routes import INT32_MAX, Call, NoQuery, Routes
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.errors import RegistryError
from raftkafka.schemas.limits import IMPORTS_MAX
from raftkafka.schemas.lists import rows_of
from raftkafka.schemas.registering import register

PAGE_MAX: Final = 5_000
_REFUSALS: Final = {
    400: (HTTPStatus.BAD_REQUEST, ErrorCode.INVALID_REQUEST.name),
    403: (HTTPStatus.FORBIDDEN, "SUBJECT_AUTHORIZATION_FAILED"),
    404: (HTTPStatus.NOT_FOUND, ErrorCode.RESOURCE_NOT_FOUND.name),
    409: (HTTPStatus.CONFLICT, "INCOMPATIBLE_SCHEMA"),
    422: (HTTPStatus.BAD_REQUEST, ErrorCode.INVALID_REQUEST.name),
}
_UNAVAILABLE: Final = (HTTPStatus.SERVICE_UNAVAILABLE, "REGISTRY_NOT_AVAILABLE")


@frozen
class SubjectsQuery:
    offset: Annotated[int, Range(0, INT32_MAX)] = 0
    limit: Annotated[int, Range(1, PAGE_MAX)] = PAGE_MAX


@frozen
class SubjectQuery:
    subject: Annotated[str, Size(1, 4_000)]


@frozen
class SchemaIdQuery:
    schema_id: Annotated[int, Range(0, INT32_MAX)]


@frozen
class SubjectVersion(SubjectQuery):
    version: Annotated[int, Range(1, INT32_MAX)]


@frozen
class Subjects:
    enabled: Annotated[bool, Says("false: no node has schema.registry.listener or schema.registry.url")]
    subjects: Annotated[
        tuple[str, ...],
        Says("those that the caller may see; an outside registry may return fewer than `limit` before the end"),
    ]


@frozen
class Subject:
    versions: tuple[int, ...]
    format: Annotated[str | None, Says("that of the latest version; null if the caller may not read it")]
    compatibility: Annotated[str | None, Says("the level in effect; null if the caller may not see it")]


@frozen
class RegisteredSchema:
    id: int
    format: Annotated[str, Says("AVRO, PROTOBUF or JSON")]
    schema: str
    references: Annotated[tuple[tuple[str, SubjectVersion], ...], Says("each with the name that the schema uses")]
    versions: Annotated[tuple[SubjectVersion, ...], Says("the one asked for, or all that have the id")]


@frozen
class SchemaReference(SubjectVersion):
    name: Annotated[str, Size(1, 4_000), Says("the name that the schema uses for it")]


@frozen
class Registration:
    id: int
    version: int


@frozen
class NewSchema(SubjectQuery):
    schema: str
    format: Literal["AVRO", "PROTOBUF", "JSON"] = "AVRO"
    references: Annotated[tuple[SchemaReference, ...], Size(0, IMPORTS_MAX)] = ()
    based_on: Annotated[Registration | None, Says("the version that was edited; 409 unless it is the latest")] = None


ROUTES: Final = Routes()


@ROUTES.add("POST", "/schemas", "Add a schema to a subject; a known schema keeps its version")
async def register_schema(call: Call[NoQuery, NewSchema]) -> Registration:
    """Needs WRITE on the subject, and READ on those that the schema refers to. An invalid schema gets 400, and an
    incompatible one gets 409 with `INCOMPATIBLE_SCHEMA`.
    """
    new = call.body
    references = [{"name": each.name, "subject": each.subject, "version": each.version} for each in new.references]
    request = {"schema": new.schema, "schemaType": new.format, "references": references}
    with _as_http_errors("a registration"):
        if new.based_on is not None:
            await _check_latest(call.context.registry, new.subject, new.based_on)
        found = await register(call.context.registry.call, new.subject, request)
        return Registration(id=found["id"], version=found["version"])


async def _check_latest(registry: RegistryClient, subject: str, expected: Registration) -> None:
    """The registry's own condition, a `version` in the request, would add a property to the schema and change its id."""
    found = await registry.call("GET", f"/subjects/{quote(subject, safe='')}/versions/latest")
    if (latest := Registration(id=found["id"], version=found["version"])) != expected:
        why = f"the latest version of {subject} is now {latest.version}, with id {latest.id}"
        raise HttpError(HTTPStatus.CONFLICT, "SUBJECT_CHANGED", why)


@ROUTES.add("GET", "/schemas", "List the subjects of the schema registry")
async def list_subjects(call: Call[SubjectsQuery, None]) -> Subjects:
    try:
        names = await _ask(call, f"/subjects?offset={call.query.offset}&limit={call.query.limit}", tuple)
    except ApiError as error:
        if error.code is not ErrorCode.UNSUPPORTED_VERSION:
            raise
        return Subjects(enabled=False, subjects=())
    return Subjects(enabled=True, subjects=names)


@ROUTES.add("GET", "/schemas/subject", "Describe a subject")
async def describe_subject(call: Call[SubjectQuery, None]) -> Subject:
    name = quote(call.query.subject, safe="")
    versions = await _ask(call, f"/subjects/{name}/versions", tuple)
    form = level = None
    with suppress(HttpError):
        form = (await _ask(call, f"/subjects/{name}/versions/latest", partial(_schema, ()))).format
    with suppress(HttpError):
        level = await _ask(call, f"/config/{name}?defaultToGlobal=true", lambda found: found["compatibilityLevel"])
    return Subject(versions=versions, format=form, compatibility=level)


@ROUTES.add("GET", "/schemas/version", "Get a version of a subject")
async def get_schema_version(call: Call[SubjectVersion, None]) -> RegisteredSchema:
    target = f"/subjects/{quote(call.query.subject, safe='')}/versions/{call.query.version}?deleted=true"
    return await _ask(call, target, partial(_schema, (call.query,)))


@ROUTES.add("GET", "/schemas/id", "Get a schema by its id")
async def get_schema_by_id(call: Call[SchemaIdQuery, None]) -> RegisteredSchema:
    base = f"/schemas/ids/{call.query.schema_id}"

    async def page(paging: dict[str, str]) -> list[SubjectVersion]:
        return list(map(_version, await call.context.registry.call("GET", f"{base}/versions?{urlencode(paging)}")))

    with _as_http_errors(f"GET {base}/versions"):
        versions = tuple([each async for each in rows_of(page, PAGE_MAX)])
    return await _ask(call, base, lambda found: _schema(versions, found | {"id": call.query.schema_id}))


def _schema(versions: tuple[SubjectVersion, ...], found: Any) -> RegisteredSchema:
    named = tuple([(each["name"], _version(each)) for each in found.get("references") or ()])
    form = found.get("schemaType", "AVRO")
    return RegisteredSchema(id=found["id"], format=form, schema=found["schema"], references=named, versions=versions)


def _version(found: Any) -> SubjectVersion:
    return SubjectVersion(subject=found["subject"], version=found["version"])


def refusal_of(error: RegistryError) -> HttpError:
    return HttpError(*_REFUSALS.get(error.code.status, _UNAVAILABLE), str(error))


async def _ask[T](call: Call[Any, None], target: str, read: Callable[[Any], T]) -> T:
    with _as_http_errors(f"GET {target}"):
        return read(await call.context.registry.call("GET", target))


@contextmanager
def _as_http_errors(request: str) -> Iterator[None]:
    """Convert the registry's refusal, and the failure to read an answer of another form."""
    try:
        yield
    except RegistryError as error:
        raise refusal_of(error) from error
    except (LookupError, TypeError, AttributeError) as error:
        raise HttpError(*_UNAVAILABLE, f"the answer to {request} is not that of a schema registry") from error
