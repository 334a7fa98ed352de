package e2e

import (
	"fmt"
	"testing"
)

// roleShim runs a program with the token of the role that the pages name for its command.
const roleShim = `#!/bin/sh
case "$*" in
producer.py* | schedule.py | progress.py | "jobs schedule"* | "jobs cancel"*) role=producer ;;
worker.py) role=dispatcher ;;
"tenant update"*) role=billing ;;
*) role=operator ;;
esac
ADMIT_TOKEN_FILE=$PWD/$role.token PATH=${PATH#*:} exec "${0##*/}" "$@"
`

// withAndWithoutRoles follows a page as it is written, and then on a node with credentials, of which none is an administrator's.
func withAndWithoutRoles(t *testing.T, pool string, follow func(t *testing.T, secure func(*task))) {
	t.Run("open", func(t *testing.T) {
		t.Parallel()
		follow(t, func(*task) {})
	})
	t.Run("roles", func(t *testing.T) {
		t.Parallel()
		follow(t, func(k *task) {
			k.save(t, "shim", roleShim)
			k.run(t, "admitctl certs init node > /dev/null 2>&1",
				fmt.Sprintf("for role in producer dispatcher billing operator; do admitctl token new $role --role $role --pool %s > $role.token 2> /dev/null; done", pool),
				"chmod +x shim && mkdir shims && ln -s ../shim shims/admitctl && ln -s ../shim shims/python",
				`export PATH="$PWD/shims:$PATH" ADMIT_CA_CERT=certs/ca.crt ADMIT_TLS_CERT=certs/node.crt ADMIT_TLS_KEY=certs/node.key ADMIT_TOKENS_FILE=tokens`)
		})
	})
}
