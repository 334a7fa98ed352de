"""Connection settings, from arguments and the environment variables of admitctl."""

import os
from collections.abc import Sequence
from pathlib import Path

from ._options import ClientOptions, check_type, parse


class Config:
    def __init__(self, addresses: str | Sequence[str] | None, options: ClientOptions) -> None:
        fields = parse(ClientOptions, options)

        def read(name: str) -> bytes | None:
            path = fields.get(name, os.environ.get(f"ADMIT_{name.upper()}"))
            if not path:
                return None
            content = Path(path).read_bytes()
            if not content.strip():
                raise ValueError(f"{name} {path} is empty")
            return content

        self.addresses = _addresses(addresses)
        self.retry_for: float = fields.get("retry_for", 15)
        self.ca_cert, self.cert, self.cert_key = read("ca_cert"), read("cert"), read("cert_key")
        if bool(self.cert) != bool(self.cert_key):
            raise ValueError("cert and cert_key must be set together")
        self.tls: bool = fields.get("tls", bool(self.ca_cert or self.cert))
        token = fields.get("token")
        if token is None:
            token = (read("token_file") or b"").decode() or os.environ.get("ADMIT_TOKEN")
        if token and not self.tls:
            raise ValueError("a bearer token requires TLS; set ca_cert or tls=True")
        self.metadata = (("authorization", f"Bearer {token.strip()}"),) if token else None


def _addresses(given: str | Sequence[str] | None) -> list[str]:
    if given is None:
        given = os.environ.get("ADMIT_ADDR") or "127.0.0.1:7420"
    check_type("addresses", given, str, list, tuple)
    addresses = [a.strip() for a in given.split(",")] if isinstance(given, str) else list(given)
    for address in addresses or [""]:
        check_type("address", address, str)
        host, _, port = address.rpartition(":")
        if not (address.startswith("unix:") or (host and port.isdigit() and "/" not in host)):
            raise ValueError(f"invalid address {address!r}; use host:port or unix:PATH")
    return addresses
