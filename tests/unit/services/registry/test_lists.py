"""`rk schema list` is complete through a node, however the other registry treats paging and contexts."""

from __future__ import annotations

from dataclasses import dataclass
from types import SimpleNamespace
from urllib.parse import parse_qsl, unquote, urlsplit

import pytest

from raftkafka.model.api.registry import AskRegistry
from raftkafka.schemas import lists, remote, transport
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.errors import RegistryError
from raftkafka.schemas.remote import RemoteRegistry
from raftkafka.settings.values import AuthorizerSettings, Settings
from tests.support.outside_services import response, serving

pytestmark = pytest.mark.long

DEFAULT = [f"table{number:02}" for number in range(20)]
STAGING = [":.staging:a/b"]


@dataclass
class Other:
    """Each subject has the versions 1 and 2."""

    schema_bytes: int = 0
    page_max: int = 1_000
    ignored: tuple[str, ...] = ()
    wildcard: str = "known"
    lists_schemas: bool = True
    fails_from: int = 1_000

    def __call__(self, target):
        url = urlsplit(target)
        query = {name: value for name, value in parse_qsl(url.query) if name not in self.ignored}
        subjects = self.subjects if "subjectPrefix" in query else DEFAULT
        if "subjectPrefix" in query and self.wildcard in ("refused", "foreign"):
            return response(422, {"error_code": 42208, "message": "Bad"} if self.wildcard == "refused" else b"Bad")
        if "subjectPrefix" in query and self.wildcard == "literal":
            subjects = []
        if url.path == "/subjects":
            return self._page(subjects, query)
        if url.path.startswith("/subjects/"):
            return response(200, self._row(unquote(url.path.split("/")[2]), 2))
        if not self.lists_schemas:
            return response(404, {"error_code": 404, "message": "HTTP 404 Not Found"})
        versions = (2,) if "latestOnly" in query else (2, 1)
        return self._page([self._row(name, each) for name in subjects for each in versions], query)

    @property
    def subjects(self):
        return STAGING + DEFAULT if self.wildcard == "known" and "subjectPrefix" not in self.ignored else DEFAULT

    def _row(self, subject, version):
        return {"subject": subject, "version": version, "id": version, "schema": "x" * self.schema_bytes}

    def _page(self, rows, query):
        first = int(query.get("offset", 0))
        if first >= self.fails_from:
            return response(403, b"Blocked")
        return response(200, rows[first : first + min(int(query.get("limit", 1_000)), self.page_max)])


@pytest.fixture(params=[False, True], ids=["open", "ACLs"])
def listed(request, monkeypatch):
    monkeypatch.setattr(transport, "ANSWER_BYTES_MAX", 4_000)
    monkeypatch.setattr(remote, "_LIST_BYTES_MAX", 6_000)
    monkeypatch.setattr(remote, "_PAGE", 8)
    monkeypatch.setattr(lists, "SCHEMAS_PER_PAGE", 16)
    authorizer = AuthorizerSettings(class_name="StandardAuthorizer" if request.param else "")
    rights = SimpleNamespace(may=lambda *_: True, admits=lambda *_: True)

    async def listed(other):
        with serving(other) as service:
            node = RemoteRegistry(Settings(schema_registry_url=service.url, authorizer=authorizer))

            async def ask(method, target, _body):
                answer = await node.answer(AskRegistry(method=method, target=target), rights)
                return answer.status, answer.body

            return await lists.latest_versions(RegistryClient(ask).call)

    return listed


@pytest.mark.parametrize(
    "quirks",
    [
        {},
        {"schema_bytes": 1_000},
        {"schema_bytes": 3_000},
        {"page_max": 3},
        {"ignored": ("offset", "limit")},
        {"ignored": ("offset",)},
        {"ignored": ("offset", "limit"), "schema_bytes": 1_000},
        {"ignored": ("latestOnly",)},
        {"ignored": ("subjectPrefix",)},
        {"wildcard": "refused"},
        {"wildcard": "foreign"},
        {"wildcard": "literal"},
        {"lists_schemas": False},
    ],
    ids=str,
)
async def test_each_subject_is_listed_with_its_latest_version(listed, quirks):
    other = Other(**quirks)
    assert [(each["subject"], each["version"]) for each in await listed(other)] == [
        (each, 2) for each in other.subjects
    ]


async def test_a_failure_on_a_later_page_fails_the_list(listed):
    with pytest.raises(RegistryError, match="HTTP 403 Forbidden: Blocked"):
        await listed(Other(fails_from=8))


async def test_a_server_that_is_no_registry_gets_one_line(listed):
    with pytest.raises(RegistryError, match=r"not (that of )?a schema registry"):
        await listed(lambda _: response(200, {"hello": "world"}))
