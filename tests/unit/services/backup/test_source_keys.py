"""The nodes' own credentials go only to the service of their own settings, whichever store a request names."""

from raftkafka.model.api.backup import BackupSource, StoreAccess
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.backup.sources import BackupSources
from tests.support.stores.memory_store import MemoryStore
from tests.unit.services.backup.controlled import Controlled

OURS = {"endpoint": "http://127.0.0.1:1", "region": "here"}
THEIRS = {"endpoint": "http://127.0.0.1:2", "region": "there"}


async def test_another_endpoint_or_service_needs_a_key_of_its_own():
    """No client is created: the store that would be opened is only noted."""

    def open_store(settings, _):
        opened.append((settings.endpoint, settings.secret_key))
        return MemoryStore()

    for own_key, url, access, wanted in (
        ("ours", "", None, []),
        ("ours", "s3://other", None, [(OURS["endpoint"], "ours")]),
        ("", "s3://other", StoreAccess(**OURS), [(OURS["endpoint"], "")]),
        ("ours", "", StoreAccess(access_key="id", secret_key="theirs", **THEIRS), [(THEIRS["endpoint"], "theirs")]),
        ("ours", "", StoreAccess(**THEIRS), ErrorCode.INVALID_REQUEST),
        ("", "gs://other", None, ErrorCode.INVALID_REQUEST),
    ):
        here = Controlled(url="s3://bucket", access_key=own_key and "id", secret_key=own_key, **OURS)
        opened = []
        try:
            BackupSources(here.context, here.bucket, open_store).reader(BackupSource(url=url, access=access))
        except ApiError as error:
            opened = opened or ("have no key" in error.message and error.code)
        assert opened == wanted, (url, access)
