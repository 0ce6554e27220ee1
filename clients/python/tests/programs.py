"""Starts the real programs, and scripted stand-ins for what they cannot be made to do quickly."""

import json
import os
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import countinghouse as ch

ROOT = Path(__file__).resolve().parents[3]
BIN = Path(os.environ.get("BIN", ROOT / "bin"))
PATIENCE_SECONDS = 120


def trade(n: int) -> ch.Trade:
    return ch.Trade("BTC-USD", id=f"t-{n}", price="64000.5", quantity=n, taker_side="buy", taker_account="alice")


def publish(w: ch.Writer, last: int) -> None:
    with w.batch():
        for n in range(w.sequence + 1, last + 1):
            w.publish(n, trade(n))


def engine(url: str | list[str], script: str, **variables: object) -> subprocess.Popen[str]:
    """Runs a script in a process of its own."""
    opening = "import itertools, multiprocessing\nfrom concurrent.futures import ThreadPoolExecutor\nfrom programs import *\n"
    opening += f"globals().update({variables | {'url': url}!r})\n"
    path = {"PYTHONPATH": os.pathsep.join([str(Path(__file__).parent), str(Path(ch.__file__).parents[1])])}
    command, pipe = [sys.executable, "-c", opening + script], subprocess.PIPE
    return subprocess.Popen(command, env=os.environ | path, text=True, stdin=pipe, stdout=pipe, stderr=pipe)


def trades_in(transactions: Iterator[ch.Transaction]) -> Iterator[tuple[int, ch.Id]]:
    return ((t.sequence, e.id) for t in transactions for e in t.events if isinstance(e, ch.Trade))


def stored(url: str) -> list[tuple[int, ch.Id]]:
    return list(trades_in(ch.follow(url, until_now=True)))


def each_once(last: int) -> list[tuple[int, ch.Id]]:
    return [(n, f"t-{n}") for n in range(1, last + 1)]


def until(is_reached: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_SECONDS
    while not is_reached():
        assert time.monotonic() < end, "it has not happened in time"
        time.sleep(0.01)


def free_addresses(n: int) -> list[str]:
    """Outgoing connections come from 127.0.0.1, so none takes one of these ports before a program does."""
    with ExitStack() as held:
        sockets = [held.enter_context(socket.create_server(("127.0.0.2", 0))) for _ in range(n)]
        return [f"127.0.0.2:{s.getsockname()[1]}" for s in sockets]


class Program:
    """A server that can be started again at the same address. Its command ends with the flag for that address."""

    def __init__(self, directory: Path, command: str, address: str) -> None:
        self.directory, self.address, self.url = directory, address, f"http://{address}"
        self.command = command.split()
        self.start()

    def start(self) -> None:
        name, *arguments = self.command
        self.process = subprocess.Popen([BIN / name, *arguments, self.address], cwd=self.directory, start_new_session=True)
        until(lambda: self.listens(self.address))

    def listens(self, address: str) -> bool:
        assert self.process.poll() is None, f"{self.command} has ended"
        host, port = address.split(":")
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    def freeze(self) -> None:
        """Like a dead machine, it then closes no connection."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)

    def thaw(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Site:
    """The programs of one test."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.programs: list[Program] = []

    def start(self, command: str, address: str = "") -> Program:
        self.programs.append(Program(self.directory, command, address or free_addresses(1)[0]))
        return self.programs[-1]

    def up(self, flags: str = "--engine spot") -> Program:
        return self.start(f"countinghouse up --dir data {flags} --listen 127.0.0.1:0 --pg-listen 127.0.0.1:0 --http-listen")

    def sidecar(self, flags: str, grpc: str = "127.0.0.1:0") -> Program:
        return self.start(f"countinghouse sidecar --engine spot {flags} --listen {grpc} --http-listen")

    def storage(self, flags: str = "") -> Program:
        """Starts the one member of the cluster in shards.yaml."""
        [node] = free_addresses(1)
        shard = {"name": "s1", "instruments": ["__ACCOUNT__", "BTC-USD"], "members": [{"id": "n", "address": node}]}
        (self.directory / "shards.yaml").write_text(json.dumps({"cluster": "own", "shards": [shard]}))
        member = f"--cluster=own --shard=s1 --id=n --peers=n={node} --instruments=__ACCOUNT__,BTC-USD"
        return self.start(f"storagenode {member} --data-dir=n --segment-bytes=4MiB {flags} --listen", node)

    def close(self) -> None:
        for program in self.programs:
            program.kill()


def certify(directory: Path, name: str, identity: str = "", authority: str = "", host: str = "") -> Path:
    """Makes a tls_dir, as docs/operating/certificates.md does. Without an authority, its certificate signs itself."""
    (directory / name).mkdir()
    command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 2 -subj /CN={name}"
    command += f" -keyout {name}/tls.key -out {name}/tls.crt"
    if authority:
        command += f" -CA {authority}/tls.crt -CAkey {authority}/tls.key -addext basicConstraints=CA:FALSE"
        command += f" -addext extendedKeyUsage=serverAuth,clientAuth -addext subjectAltName=URI:spiffe://{identity}"
        (directory / name / "ca.crt").write_bytes((directory / authority / "tls.crt").read_bytes())
    elif host:
        command += f" -addext subjectAltName=IP:{host}"
    subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)
    return directory / name


def answer(body: object, status: int = 200) -> bytes:
    text = json.dumps(body)
    return f"HTTP/1.1 {status} \r\nConnection: close\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode()


@contextmanager
def scripted(*answers: bytes, tls_dir: Path | None = None) -> Iterator[tuple[str, list[str]]]:
    """Gives one answer on each connection. It yields its URL, and the path and key of each request."""
    left, asked = list(answers), list[str]()

    class Handler(BaseHTTPRequestHandler):
        def handle(self) -> None:
            with suppress(OSError):  # a client that does not trust the server hangs up
                super().handle()

        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            asked.append(f"{self.path} {self.headers.get('Authorization', '')}".strip())
            self.wfile.write(left.pop(0))

        do_POST = do_GET

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls_dir:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls_dir / "tls.crt", tls_dir / "tls.key")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"{'https' if tls_dir else 'http'}://127.0.0.1:{server.server_port}", asked
        finally:
            server.shutdown()
