"""The spelling of a tenant that the application identifies by an integer or a UUID."""

from uuid import UUID

TenantId = str | int | UUID


def tenant_name(tenant: object, advice: str = "") -> str:
    if isinstance(tenant, str):
        return tenant
    if isinstance(tenant, UUID):
        return str(tenant)
    if isinstance(tenant, int) and not isinstance(tenant, bool):
        return str(int(tenant))
    raise TypeError(f"tenant must be str, int or UUID, got {type(tenant).__name__}{advice}")
