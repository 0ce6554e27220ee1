"""Keys and certificates."""

import hashlib
import ssl
import subprocess
from pathlib import Path

import pytest

import countinghouse as ch
from programs import Site, answer, certify, each_once, publish, scripted, trades_in


def test_a_key_reaches_only_the_server_that_it_names(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    right, wrong = certify(tmp_path, "right"), certify(tmp_path, "wrong")
    key = "secret-" + hashlib.sha256(ssl.PEM_cert_to_DER_cert((right / "tls.crt").read_text())).hexdigest()[:32]
    monkeypatch.setenv("COUNTINGHOUSE_KEY", key + "\n")
    with scripted(answer({}), tls_dir=right) as (url, asked):
        ch.Lookups(url).trades(1)
        with pytest.raises(ch.Denied, match="not trusted"):
            ch.Lookups(url, key="secret").trades(1)
    assert [request.partition(" ")[2] for request in asked] == [f"Bearer {key}"]
    with scripted(tls_dir=wrong) as (url, asked), pytest.raises(ch.Denied, match="certificate") as denied:
        ch.Writer(url)
    assert asked == []
    assert "secret" not in str(denied.value)
    with scripted(answer({})) as (url, asked):
        ch.Lookups(url).trades(1)
    assert "Bearer" not in asked[0]


def key_for(pinned: bytes) -> str:
    return "secret-" + hashlib.sha256(pinned).hexdigest()[:32]


def test_keys_outlast_a_renewal(tmp_path: Path) -> None:
    server, stranger = certify(tmp_path, "server"), certify(tmp_path, "stranger")
    original = (server / "tls.crt").read_text()
    public = subprocess.check_output(["openssl", "pkey", "-in", server / "tls.key", "-pubout", "-outform", "der"])
    renewed = subprocess.check_output(["openssl", "req", "-x509", "-key", server / "tls.key", "-subj", "/CN=renewed"], text=True)
    (server / "tls.crt").write_text(renewed + original)
    (stranger / "tls.crt").write_text((stranger / "tls.crt").read_text() + original)
    for key in key_for(public), key_for(ssl.PEM_cert_to_DER_cert(original)):
        with scripted(answer({}), tls_dir=server) as (url, asked):
            ch.Lookups(url, key=key).trades(1)
        assert len(asked) == 1
        with scripted(tls_dir=stranger) as (url, asked), pytest.raises(ch.Denied, match="not the one"):
            ch.Lookups(url, key=key).trades(1)
        assert asked == []


def test_a_key_passes_a_proxy_that_the_machine_trusts_for_its_host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    proxy, other = certify(tmp_path, "proxy", host="127.0.0.1"), certify(tmp_path, "other", host="127.0.0.2")
    (tmp_path / "trusted").write_text((proxy / "tls.crt").read_text() + (other / "tls.crt").read_text())
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "trusted"))
    with scripted(answer({}), tls_dir=proxy) as (url, asked):
        ch.Lookups(url, key=key_for(b"up")).trades(1)
    assert asked[0].endswith(key_for(b"up"))
    with scripted(tls_dir=other) as (url, asked), pytest.raises(ch.Denied, match="proxy"):
        ch.Lookups(url, key=key_for(b"up")).trades(1)
    assert asked == []


@pytest.mark.parametrize(
    ("address", "key"),
    [("http://example.invalid:7071", "secret"), ("https://127.0.0.1:0", "a\nsecret"), ("https://a:secret@127.0.0.1:0", "")],
)
def test_a_misplaced_key_is_refused_and_not_shown(address: str, key: str) -> None:
    with pytest.raises(ValueError) as refused:
        ch.Lookups(address, key=key)  # it connects only for a call
    assert "secret" not in str(refused.value)


def test_a_sidecar_with_certificates(site: Site) -> None:
    directory = site.directory
    certify(directory, "ca")
    certify(directory, "stranger")
    engine, reader = (certify(directory, role, f"own/{role}", "ca") for role in ("exchange", "reader"))
    certify(directory, "node", "own/node/s1", "ca")
    site.storage("--tls-dir node")
    url = site.sidecar("--shards shards.yaml --dir data --tls-dir exchange").url.replace("http:", "https:")
    with ch.Writer(url, engine="spot", tls_dir=engine) as w:
        publish(w, 3)
    assert list(trades_in(ch.follow(url, tls_dir=reader, until_now=True))) == each_once(3)

    with pytest.raises(ch.Denied, match="role reader"):
        ch.Writer(url, tls_dir=reader)
    with pytest.raises(ch.Denied, match="not trusted"):
        ch.Writer(url, tls_dir=certify(directory, "foreign", "own/exchange", "stranger"))
    with pytest.raises(ch.Denied, match="of this cluster"):
        ch.Writer(url, tls_dir=certify(directory, "neighbour", "other/exchange", "ca"))
    (directory / "foreign/ca.crt").write_bytes((engine / "ca.crt").read_bytes())
    with pytest.raises(ch.Denied, match="does not accept"):
        ch.Writer(url, tls_dir=directory / "foreign")

    public = subprocess.check_output(["openssl", "pkey", "-in", engine / "tls.key", "-pubout", "-outform", "der"])
    (reader / "revoked.txt").write_text(f"key:{hashlib.sha256(public).hexdigest()} a note\n")
    with pytest.raises(ch.Denied, match="revoked"):
        next(ch.follow(url, tls_dir=reader))
