"""Connection settings, from arguments and the environment variables of admitctl."""

import os
from collections.abc import Sequence

from ._credentials import Credentials
from ._options import ClientOptions, check_type, parse


class Config:
    def __init__(self, addresses: str | Sequence[str] | None, options: ClientOptions) -> None:
        fields = parse(ClientOptions, options)
        self.addresses = _addresses(addresses)
        self.retry_for: float = fields.get("retry_for", 15)
        self.session: bool = fields.get("session", True)
        self.credentials = Credentials(fields)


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
