"""Writes access.log.gz: one invented hour of an API, in nginx's combined format."""

import gzip
import random
from pathlib import Path

draw = random.Random(1)
requests: list[tuple[int, str, str]] = []


def call(address: str, path: str, per_minute: float, start: int = 0, end: int = 60) -> None:
    minute = start + draw.expovariate(per_minute)
    while minute < end:
        requests.append((int(minute * 60), address, path))
        minute += draw.expovariate(per_minute)


for rank in range(1, 31):  # ordinary customers
    call(f"192.0.2.{rank}", "/orders", 20 / rank)
for start in (5, 20, 50):  # a customer's regular sync
    call("198.51.100.7", "/inventory", 110, start, start + 2)
call("203.0.113.99", "/prices", 400, 33, 41)  # a scraper

log = "".join(
    f'{address} - - [15/Dec/2026:09:{second // 60:02}:{second % 60:02} +0000] "GET {path} HTTP/1.1" 200 512 "-" "-"\n'
    for second, address, path in sorted(requests)
)
Path(__file__).with_name("access.log.gz").write_bytes(gzip.compress(log.encode(), mtime=0))
