import json
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import grpc

from conftest import PATIENCE_SECONDS, ROOT, Site, free_addresses, server_at
from sidecarpb import sidecar_pb2, sidecar_pb2_grpc


def test_the_example_publishes_follows_and_queries_through_a_takeover(tmp_path: Path) -> None:
    node, sql, *pair = free_addresses(4)
    shard = {"name": "s1", "instruments": ["__ACCOUNT__", "SHIB/USDT"], "members": [{"id": "n", "address": node}]}
    (tmp_path / "shards.yaml").write_text(json.dumps({"cluster": "own", "shards": [shard]}))
    with ExitStack() as running:

        def start(address: str, command: str) -> subprocess.Popen[bytes]:
            return running.enter_context(server_at(address, tmp_path, *command.split()))

        member = f"--cluster=own --shard=s1 --id=n --peers=n={node} --instruments=__ACCOUNT__,SHIB/USDT"
        start(node, f"storagenode {member} --data-dir=n --segment-bytes=4MiB --listen")
        sidecars = {
            address: start(address, f"countinghouse sidecar --shards shards.yaml --dir {i} --partner {pair[1 - i]} --listen")
            for i, address in enumerate(pair)
        }
        start(sql, "countinghouse-sql --shards shards.yaml --pg-listen")
        active, standby = pair if covered(pair[0]).role == "active" else reversed(pair)
        url = Site(tmp_path, active, sql).url()
        command = [sys.executable, str(ROOT / "examples/python/example.py"), "--sidecar", f"{active},{standby}", "--sql", url]
        first = subprocess.check_output(command, text=True, timeout=PATIENCE_SECONDS)
        assert covered(active).engine == "example"
        sidecars[active].send_signal(signal.SIGSTOP)  # like a dead machine, it closes no connection
        second = subprocess.check_output(command, text=True, timeout=PATIENCE_SECONDS)
    assert first.splitlines() == [
        "durable through 3",
        "trade 1: 1000 at 0.00001305",
        "trade 2: 2000 at 0.00001306",
        "trade 3: 500 at 0.00001304",
        "turnover from 0.00001305 on: 0.03917000",
    ]
    assert second.splitlines()[-2:] == ["trade 6: 500 at 0.00001304", "turnover from 0.00001305 on: 0.07834000"]


def covered(address: str) -> sidecar_pb2.Status:
    """Returns a sidecar's status once the standby is ready."""
    end = time.monotonic() + PATIENCE_SECONDS
    with grpc.insecure_channel(address, options=[("grpc.enable_http_proxy", 0)]) as channel:
        while time.monotonic() < end:
            with suppress(grpc.RpcError):
                status = sidecar_pb2_grpc.SidecarStub(channel).GetStatus(sidecar_pb2.StatusRequest(), timeout=PATIENCE_SECONDS)
                if status.standby_ready:
                    return status
            time.sleep(0.05)
    raise TimeoutError("the standby is not ready")
