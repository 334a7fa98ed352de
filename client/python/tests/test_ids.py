import re

from admit._ids import Ids


def test_ids_are_unique_and_name_their_lifetime(monkeypatch):
    monkeypatch.setattr("time.time_ns", lambda: 0xABC * 1_000_000)
    for retry_for, wait, lifetime in [(15, 60, 90), (0, 60, 75), (0, 0.5, 16), (15, 600, 600)]:
        ids = Ids(retry_for)
        made = {ids.for_retries(wait) for _ in range(300)}
        assert len(made) == 300
        assert all(re.fullmatch(f"admit-retry-{lifetime}s-000000000abc[0-9a-f]{{20}}", one) for one in made)
