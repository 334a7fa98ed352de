"""Two greenlets share one slot. The first can release it only if the second yields while it waits."""

from gevent import monkey

monkey.patch_all()

import sys  # noqa: E402

import gevent  # noqa: E402

import admit  # noqa: E402

client = admit.Client(sys.argv[1])


def second():
    with client.permit("one", "acme", wait=20):
        print("second")


with client.permit("one", "acme"):
    waiting = gevent.spawn(second)
    gevent.sleep(0.5)
    print("first")
waiting.get()
client.close()
