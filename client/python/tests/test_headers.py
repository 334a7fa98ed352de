"""The header cases that all SDKs share. client/testdata/README.md describes them."""

import json

import pytest
from google.protobuf.json_format import ParseDict
from programs import ROOT

from admit._limits import limit_headers
from admit.v1.decision_pb2 import BucketLimit, Limit

FILE = json.loads((ROOT / "client/testdata/headers.json").read_text(encoding="utf-8"))
ENUM_PREFIXES = {"scope": "SCOPE_", "kind": "LIMIT_KIND_"}


def parse(row, message):
    fields = {}
    for name, value in row.items():
        if name.endswith("Ms"):
            fields[name.removesuffix("Ms")] = f"{value / 1000}s"
        else:
            fields[name] = ENUM_PREFIXES.get(name, "") + str(value)
    return ParseDict(fields, message)


@pytest.mark.parametrize("case", FILE["cases"].values(), ids=FILE["cases"])
def test_headers(case):
    buckets = [parse(row, BucketLimit()) for row in case["buckets"]]
    got = dict(limit_headers(buckets, [parse(row, Limit()) for row in case["blocking"]]))
    assert [got.get(name.lower(), "") for name in FILE["headers"]] == case["want"]
