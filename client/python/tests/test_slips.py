"""A newcomer's likely mistakes come with their fix."""

import pytest
from programs import run

import admit


def test_the_http_port_as_an_address(node):
    address = node.expect(r"Web UI: http://(\S+)/")[1]
    port = node.address.partition(":")[2]
    with admit.Client(address, retry_for=0) as client, pytest.raises(admit.RpcError, match=f"gRPC port, {port}"):
        client.take("email", "acme")
    with pytest.raises(ValueError, match="host:port"):
        admit.Client(f"http://{address}")


def test_take_without_a_rate_warns_once(admit_node, caplog):
    rate = "buckets: [{name: b, scope: POOL, capacity: 9, refill: 9, period: 1s}]"
    node = admit_node(f"pools: [{{name: a, {rate}}}, {{name: b, max_active: 1}}]")
    with node.client.permit("b", "acme"):
        node.client.take("a", "acme")
    assert not caplog.messages

    edited = "pools: [{name: a, buckets: [{name: b, scope: POOL, capacity: 1, concurrent: true}]}, {name: b}]"
    run("admitctl", "--addr", node.address, "policy", "apply", "-", input=edited)
    for pool in "aabb":
        node.client.take(pool, "acme")
    assert [text.partition(",")[0] for text in caplog.messages] == [f"pool {p} has no bucket with a rate" for p in "ab"]
