"""Deleting a tenant."""

from dataclasses import dataclass

from ._errors import RpcError
from ._options import check_type
from ._rpc import Rpc
from ._tenant import TenantId, tenant_name


@dataclass(frozen=True)
class TenantData:
    """What one pool holds of a tenant."""

    pool: str
    rows: dict[str, int]  #: By table, such as "jobs" or "events".
    running: int  #: The live permits, whose end a deletion waits for.
    in_policy: bool  #: The policy has an override for the tenant, which a deletion leaves.


async def delete(
    rpc: Rpc, pool: str, tenant: TenantId, delete_usage: bool, dry_run: bool, wait: bool
) -> list[TenantData]:
    from .v1.policy_service_pb2 import DeleteTenantRequest

    check_type("pool", pool, str)
    for name, flag in (("delete_usage", delete_usage), ("dry_run", dry_run), ("wait", wait)):
        check_type(name, flag, bool)
    request = DeleteTenantRequest(
        pool="" if pool == "*" else pool,
        all_pools=pool == "*",
        tenant=tenant_name(tenant),
        delete_usage=delete_usage,
        dry_run=dry_run,
    )
    try:
        response, _ = await rpc.call(request)
    except RpcError as error:
        if error.code == "UNIMPLEMENTED":
            message = "a sidecar cannot delete a tenant; connect to the cluster's nodes"
            raise RpcError(error.code, error.reason, message) from error
        raise
    held = [TenantData(p.pool, dict(sorted(p.rows.items())), p.running, p.in_policy) for p in response.pools]
    request.dry_run, pause = True, 0.02
    while wait and not dry_run and response.deleting:
        await rpc.transport.sleep(pause)
        response, _ = await rpc.call(request)
        pause = min(2 * pause, 1)
    return held
