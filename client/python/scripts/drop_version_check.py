"""Removes protoc's check that the protobuf library is at least as new as protoc. Usage: drop_version_check.py DIR

The generated modules only load descriptors, which every supported version can. `make test-oldest` checks that.
"""

import re
import sys
from pathlib import Path

CHECK = re.compile(r"from google.protobuf import runtime_version .*\n|_runtime_version\.Validate\w+\([^)]*\)\n")

for module in Path(sys.argv[1]).glob("*_pb2.py"):
    module.write_text(CHECK.sub("", module.read_text()))
