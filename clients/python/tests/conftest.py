from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from countinghouse import _http
from programs import Site


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with closing(Site(tmp_path)) as opened:
        yield opened


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every test shows that the package ignores proxies."""
    for name in "http_proxy", "HTTP_PROXY", "all_proxy":
        monkeypatch.setenv(name, "http://127.0.0.1:0")
    for name in "no_proxy", "NO_PROXY", "COUNTINGHOUSE_KEY":
        monkeypatch.delenv(name, raising=False)


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_http, "PAUSE_SECONDS_MAX", _http.PAUSE_SECONDS_MIN)
