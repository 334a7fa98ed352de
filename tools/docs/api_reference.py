"""Writes the API reference from the protos."""

from typing import Any

from protos import Protos, map_value, short_name, type_name


def _link(name: str) -> str:
    return f"[{name}](#{name.replace('.', '').lower()})" if name[0].isupper() else name.rpartition(".")[2]


def _type(field: Any) -> str:
    if value := map_value(field):
        return f"map of {_type(value)}"
    return ("list of " if field.is_repeated else "") + _link(type_name(field))


def _item(label: str, comment: str) -> str:
    return f"- {label}: {' '.join(comment.split())}"


def markdown(protos: Protos) -> str:
    lines = []
    for service in protos.services():
        lines += [f"## {service.name}", protos.comment(service)]
        for method in service.methods:
            request = "stream of " * method.client_streaming + _link(short_name(method.input_type))
            response = "stream of " * method.server_streaming + _link(short_name(method.output_type))
            lines += [f"### rpc {method.name}", f"{request} → {response}", protos.comment(method)]
    lines.append("## Messages")
    for message in sorted(protos.messages(), key=short_name):
        lines += [f"### {short_name(message)}", protos.comment(message)]
        lines += [_item(f"`{field.name}` ({_type(field)})", protos.comment(field)) for field in message.fields]
        for group in message.oneofs:
            if len(group.fields) > 1:
                names = ", ".join(f"`{field.name}`" for field in group.fields)
                lines.append(f"At most one of {names}: {protos.comment(group)}")
    lines.append("## Enums")
    for enum in sorted(protos.enums(), key=short_name):
        lines += [f"### {short_name(enum)}", protos.comment(enum)]
        lines += [_item(f"`{name}`", comment) for name, comment in protos.values(enum).items()]
    return "\n\n".join(lines)
