#!/usr/bin/env bash
# See releasedClient in clients_test.go.
set -eu
tenant=$1 provider=$2
# A failed test kills this script, and setpriv then ends the worker too.
# shellcheck disable=SC2016 # admitctl sets the variables
setpriv --pdeathsig KILL "$ADMITCTL" work email -- \
	sh -ec 'path=/$ADMIT_TENANT/$ADMIT_KEY; curl -fsS -o /dev/null "http://$0$path"; echo "sent $path"' "$provider" &
worker=$!
stopped=
trap 'stopped=1' TERM
trap 'kill "$worker"; wait "$worker"' EXIT

for ((i = 0; ; i++)); do
	"$ADMITCTL" exec calls --tenant "$tenant" -- "$ADMITCTL" due schedule email --tenant "$tenant" --key "$i" >/dev/null
	echo "scheduled /$tenant/$i"
	[ -z "$stopped" ] || break
	sleep 0.5
done
