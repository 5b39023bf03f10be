"""Only a volume that the next container gets too makes a container's data last."""

from pathlib import Path

import pytest

from raftkafka.operations.container.volumes import is_disposable, read_mounts

ID = "5a" * 32


@pytest.mark.parametrize(
    ("source", "point", "file_system", "wanted"),
    [
        ("/var/lib/docker/volumes/shop_data/_data", r"/my\040kafka/data", "ext4", False),
        ("/", r"/my\040kafka", "xfs", False),
        ("/srv/other", r"/my\040kafka/data-2", "ext4", True),
        (f"/var/lib/docker/volumes/{ID}/_data", r"/my\040kafka/data", "ext4", True),
        (f"/containers/{ID}/volumes/{ID}", r"/my\040kafka/data", "ext4", True),
        ("/pods/1/volumes/kubernetes.io~empty-dir/data", r"/my\040kafka/data", "ext4", True),
        ("/", r"/my\040kafka/data", "tmpfs", True),
    ],
)
def test_the_nearest_mount_decides(tmp_path, source, point, file_system, wanted):
    table = tmp_path / "mountinfo"
    table.write_text(
        f"1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 {source} {point} rw master:1 - {file_system} /dev/sda1 rw\n"
    )
    assert is_disposable(Path("/my kafka/data/log"), read_mounts(str(table))) == wanted
