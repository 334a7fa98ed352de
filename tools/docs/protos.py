"""The API's descriptors, with their comments."""

import subprocess
import sys
from collections.abc import Iterable, Iterator
from textwrap import dedent
from typing import Any

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool

from pages import ROOT

PACKAGE = "admit.v1"


class Protos:
    def __init__(self) -> None:
        self.files: list[Any] = []
        self._comments: dict[str, str] = {}
        pool = DescriptorPool()
        for file in FileDescriptorSet.FromString(_compile()).file:
            added = pool.AddSerializedFile(file.SerializeToString())
            if file.package == PACKAGE:
                self.files.append(added)
                for location in file.source_code_info.location:
                    if location.leading_comments and len(location.path) % 2 == 0:
                        self._comments[_full_name(file, location.path)] = dedent(location.leading_comments).strip()

    def comment(self, descriptor: Any) -> str:
        return self._comments.get(descriptor.full_name, "")

    def values(self, enum: Any) -> dict[str, str]:
        """Return the comment of each value."""
        return {value.name: self._comments.get(f"{enum.full_name}.{value.name}", "") for value in enum.values}

    def services(self) -> list[Any]:
        return [service for file in self.files for service in file.services_by_name.values()]

    def messages(self) -> list[Any]:
        return list(_with_nested(message for file in self.files for message in file.message_types_by_name.values()))

    def enums(self) -> list[Any]:
        return [enum for scope in self.files + self.messages() for enum in scope.enum_types_by_name.values()]


def _compile() -> bytes:
    protoc = [sys.executable, "-m", "grpc_tools.protoc", "--include_imports", "--include_source_info", "-o/dev/stdout"]
    return subprocess.check_output([*protoc, f"-I{ROOT}/proto", *sorted(ROOT.glob("proto/admit/v1/*.proto"))])


def _full_name(element: Any, path: Iterable[int]) -> str:
    """Follow a source location, which alternates between a field's number and an index."""
    names, steps = [PACKAGE], iter(path)
    for number, index in zip(steps, steps, strict=True):
        element = getattr(element, element.DESCRIPTOR.fields_by_number[number].name)[index]
        names.append(element.name)
    return ".".join(names)


def _with_nested(messages: Iterable[Any]) -> Iterator[Any]:
    for message in messages:
        if not message.GetOptions().map_entry:
            yield message
            yield from _with_nested(message.nested_types)


def short_name(descriptor: Any) -> str:
    return str(descriptor.full_name).removeprefix(f"{PACKAGE}.")


def type_name(field: Any) -> str:
    """Return a name such as int64, Permit or google.protobuf.Duration."""
    if named := field.message_type or field.enum_type:
        return short_name(named)
    return FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()


def map_value(field: Any) -> Any:
    """Return the field of a map's values, or None if it is no map."""
    entry = field.message_type
    return entry.fields_by_name["value"] if entry and entry.GetOptions().map_entry else None
