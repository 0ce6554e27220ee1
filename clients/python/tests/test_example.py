import subprocess
import sys

from programs import PATIENCE_SECONDS, ROOT, Site, free_addresses, until


def test_the_example_prints_what_the_manual_shows(site: Site) -> None:
    [sql] = free_addresses(1)
    up = site.start(f"countinghouse up --dir data --listen 127.0.0.1:0 --pg-listen {sql} --http-listen")
    until(lambda: up.listens(sql))
    script, url = str(ROOT / "examples/python/example.py"), f"postgresql://reader@{sql}/countinghouse"
    command = [sys.executable, script, "--sidecar", up.url, "--sql", url]
    first, second = (subprocess.check_output(command, text=True, timeout=PATIENCE_SECONDS).splitlines() for _ in range(2))
    assert first[-1] == "turnover: 0.04569"
    assert "".join(f"    {line}\n" for line in first) in (ROOT / "docs/clients/python.md").read_text()
    assert second[-2:] == ["trade 6: 500 at 0.00001304", "turnover: 0.09138"]
