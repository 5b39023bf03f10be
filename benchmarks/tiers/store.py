"""Starts the server, changes its conditions, and transfers objects without a broker."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Final, NamedTuple

import obstore
from obstore.store import S3Store

from benchmarks.tiers.server import Conditions
from tests.support.stores.object_stores import ACCESS_KEY, BUCKET, REGION, SECRET_KEY, is_isolated

UNLIMITED: Final = Conditions(delay_s=0.05)
LIMITED: Final = Conditions(delay_s=0.05, connection_bytes_per_s=80e6, total_bytes_per_s=500e6)
"""About what one connection to S3 carries, and a network of 4 Gbit/s."""


class Store(NamedTuple):
    port: int
    pid: int
    bucket: Path

    def settings(self) -> dict[str, str]:
        return {
            "object.store.url": f"s3://{BUCKET}",
            "object.store.endpoint": f"http://127.0.0.1:{self.port}",
            "object.store.region": REGION,
            "object.store.access.key": ACCESS_KEY,
            "object.store.secret.key": SECRET_KEY,
        }

    def impose(self, conditions: Conditions) -> None:
        """Requests that are being delayed go on at once. No byte has been sent before, as far as `counts` tells."""
        self._ask("POST", "/conditions", json.dumps(conditions))

    def counts(self) -> Counter[str]:
        """`requests`, `put_bytes`, `get_bytes` and `repeated_bytes` since the start."""
        return Counter(json.loads(self._ask("GET", "/counts")))

    def parts(self) -> list[str]:
        """The names of the objects that hold batches."""
        return sorted(str(each.relative_to(self.bucket)) for each in self.bucket.glob("*/topics/*/*/*.[0-9]*"))

    def backup_objects(self) -> list[str]:
        """The names of the objects that hold a backup's batches."""
        return sorted(str(each.relative_to(self.bucket)) for each in self.bucket.glob("*/backup/*.data"))

    def _ask(self, method: str, path: str, body: str | None = None) -> bytes:
        with closing(HTTPConnection("127.0.0.1", self.port)) as connection:
            connection.request(method, path, body)
            return connection.getresponse().read()


@contextmanager
def store_in(parent: Path | None) -> Iterator[Store]:
    assert is_isolated(), "an object store is only used without a route"
    with tempfile.TemporaryDirectory(prefix="raftkafka-store-", dir=parent) as directory:
        command = [sys.executable, Path(__file__).with_name("server.py"), directory]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            assert process.stdout is not None
            yield Store(int(process.stdout.readline()), process.pid, Path(directory, BUCKET))


def download(store: Store, names: Sequence[str], at_once: int, into: Sequence[Path] = ()) -> tuple[int, float, float]:
    """Fetch whole objects with obstore, and save a copy in each directory of `into`.

    Returns the bytes, the seconds and the processor seconds.
    """
    client = _client(store)

    async def fetch(name: str) -> int:
        content = memoryview(await (await obstore.get_async(client, name)).bytes_async())
        for directory in into:
            await asyncio.to_thread(_save, directory / Path(name).name, content)
        return len(content)

    return _transfer(fetch, names, at_once)


def upload(store: Store, names: Sequence[str], at_once: int) -> tuple[int, float, float]:
    """Read the files of these objects, and put each under another name with obstore. Returns the same as `download`."""
    client = _client(store)

    async def put(name: str) -> int:
        content = await asyncio.to_thread((store.bucket / name).read_bytes)
        await obstore.put_async(client, f"uploaded/{Path(name).name}", content, use_multipart=False)
        return len(content)

    return _transfer(put, names, at_once)


def _client(store: Store) -> S3Store:
    return S3Store(
        BUCKET,
        endpoint=f"http://127.0.0.1:{store.port}",
        region=REGION,
        access_key_id=ACCESS_KEY,
        secret_access_key=SECRET_KEY,
        client_options={"allow_http": True},
    )


def _transfer(move: Callable[[str], Awaitable[int]], names: Sequence[str], at_once: int) -> tuple[int, float, float]:
    left = iter(names)

    async def work() -> int:
        return sum([await move(name) for name in left])

    async def run() -> int:
        return sum(await asyncio.gather(*(work() for _ in range(at_once))))

    began_s, used_s = time.monotonic(), time.process_time()
    return asyncio.run(run()), time.monotonic() - began_s, time.process_time() - used_s


def _save(path: Path, content: memoryview) -> None:
    with path.open("wb") as file:
        file.write(content)
        file.flush()
        os.fdatasync(file)
