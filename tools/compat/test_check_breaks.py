import shutil
import subprocess
from pathlib import Path

import pytest


@pytest.mark.parametrize(
    ("accepted", "command", "error"),
    [
        ("# comment\n\n", "true", None),
        ("go: b\ngo: a\npython: c\n", "echo a; echo b", None),
        ("go: a\n", "echo a; echo b", "go: b\napi-check: these changes break"),
        ("python: a\n", "echo a", "go: a\napi-check: these changes break"),
        ("go: a\n", "true", "go: a\napi-check: these lines"),
        ("golang: a\n", "true", "golang: a\napi-check: start these lines"),
        ("", "echo cannot compare >&2; exit 1", "cannot compare"),
    ],
)
def test_only_the_listed_breaks_pass(accepted: str, command: str, error: str | None, tmp_path: Path) -> None:
    script = shutil.copy(Path(__file__).with_name("check-breaks.sh"), tmp_path)
    (tmp_path / "accepted-breaks.txt").write_text(accepted)
    result = subprocess.run([script, "go", "sh", "-c", command], capture_output=True, text=True, check=False)
    assert (result.returncode == 0) == (error is None)
    assert (error or "") in result.stderr
