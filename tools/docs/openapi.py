"""Describes the HTTP API, which serves each unary RPC in the protobuf JSON mapping, as OpenAPI 3.1."""

from typing import Any

from protos import Protos, map_value, short_name, type_name

Json = dict[str, Any]

_TYPES: dict[str, Json] = {
    "string": {"type": "string"},
    "bytes": {"type": "string", "contentEncoding": "base64"},
    "bool": {"type": "boolean"},
    "double": {"type": "number"},
    "int32": {"type": "integer", "format": "int32"},
    "uint32": {"type": "integer", "minimum": 0},
    # Requests may also use a number, but generators would make a wrapper class for each field with two types.
    "int64": {"type": "string", "format": "int64", "pattern": r"^-?\d+$"},
    **{name: {"type": "string", "format": "uint64", "pattern": r"^\d+$"} for name in ("uint64", "fixed64")},
    "google.protobuf.Duration": {"type": "string", "pattern": r"^-?\d+(\.\d+)?s$", "examples": ["1.5s"]},
    "google.protobuf.Timestamp": {"type": "string", "format": "date-time"},
    "google.protobuf.FieldMask": {"type": "string"},
    "google.protobuf.Any": {"type": "object", "properties": {"@type": {"type": "string"}}},
}
_STATUS: Json = {
    "type": "object",
    "properties": {
        "code": _TYPES["int32"],
        "message": _TYPES["string"],
        "details": {"type": "array", "items": _TYPES["google.protobuf.Any"]},
    },
}


def _ref(name: str) -> Json:
    return {"$ref": f"#/components/schemas/{name}"}


def _schema(field: Any) -> Json:
    if value := map_value(field):
        return {"type": "object", "additionalProperties": _schema(value)}
    item = _TYPES.get(type_name(field)) or _ref(type_name(field))
    return {"type": "array", "items": item} if field.is_repeated else item


def _content(name: str) -> Json:
    return {"application/json": {"schema": _ref(name)}}


def _operation(protos: Protos, method: Any) -> Json:
    return {
        "operationId": method.name,
        "tags": [method.containing_service.name],
        "description": protos.comment(method),
        "requestBody": {"required": True, "content": _content(short_name(method.input_type))},
        "responses": {
            "200": {
                "description": "The result, also of a denial.",
                "content": _content(short_name(method.output_type)),
            },
            "default": {"description": "An error.", "content": {**_content("RpcStatus"), "text/plain": {}}},
        },
    }


def describe(protos: Protos, version: str) -> Json:
    schemas = {"RpcStatus": _STATUS}
    for message in protos.messages():
        fields = {field.name: {**_schema(field), "description": protos.comment(field)} for field in message.fields}
        schemas[short_name(message)] = {"type": "object", "description": protos.comment(message), "properties": fields}
    for enum in protos.enums():
        schemas[short_name(enum)] = {
            "type": "string",
            "description": protos.comment(enum),
            "enum": [*protos.values(enum)],
        }
    return {
        "openapi": "3.1.0",
        "info": {"title": "admit", "version": version},
        "servers": [{"url": "http://127.0.0.1:7422"}],
        "security": [{}, {"bearer": []}],
        "paths": {
            f"/api/{service.full_name}/{method.name}": {"post": _operation(protos, method)}
            for service in protos.services()
            for method in service.methods
            if not (method.client_streaming or method.server_streaming)
        },
        "components": {"schemas": schemas, "securitySchemes": {"bearer": {"type": "http", "scheme": "bearer"}}},
    }
