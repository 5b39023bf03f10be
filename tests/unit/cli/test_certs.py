"""`rk certs`: a certificate authority and the certificates that it issues."""

from __future__ import annotations

from pathlib import Path

import pytest
from cryptography import x509

from raftkafka.cli.main import main


def issued(path: Path) -> x509.Certificate:
    return x509.load_pem_x509_certificate(path.read_bytes())


def test_nodes_and_clients_of_one_authority(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    where = ("--dir", str(tmp_path))
    assert main(["certs", "node", "kafka1", "kafka1.example.com", "192.0.2.1", *where]) == 0
    said = capsys.readouterr().out
    assert f"ssl.keystore.location={tmp_path}/kafka1.pem" in said
    assert f"ssl.truststore.location={tmp_path}/ca.pem" in said
    assert main(["certs", "client", "alice", "--days", "3", *where]) == 0
    authority, node, client = (issued(tmp_path / f"{name}.pem") for name in ("ca", "kafka1", "alice"))
    for each in (node, client):
        each.verify_directly_issued_by(authority)
    names = node.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["kafka1.example.com"]
    assert [str(each) for each in names.get_values_for_type(x509.IPAddress)] == ["192.0.2.1"]
    assert client.subject.rfc4514_string() == "CN=alice"
    assert (client.not_valid_after_utc - client.not_valid_before_utc).days == 3
    modes = {path.name: path.stat().st_mode & 0o777 for path in tmp_path.iterdir()}
    assert modes == {"ca.pem": 0o644, "ca-key.pem": 0o600, "kafka1.pem": 0o600, "alice.pem": 0o600}


def test_another_certificate_takes_the_place_of_the_first(tmp_path: Path) -> None:
    path = tmp_path / "alice.pem"
    serials = set()
    for _ in range(2):
        assert main(["certs", "client", "alice", "--dir", str(tmp_path)]) == 0
        serials.add(issued(path).serial_number)
    assert len(serials) == 2
    assert not [each for each in tmp_path.iterdir() if each.suffix != ".pem"]


@pytest.mark.parametrize("name", ["ca", "ca-key", "../evil", ".hidden", "", "a/b", "x" * 65])
def test_names_that_are_refused(name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["certs", "client", name, "--dir", str(tmp_path / "certs")]) == 1
    assert "cannot be the name of a certificate" in capsys.readouterr().err
    assert not (tmp_path / "certs").exists()
