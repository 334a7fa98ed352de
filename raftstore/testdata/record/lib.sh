# shellcheck shell=bash
# What files.sh and killed.sh share. freeze.sh exports the variables.
set -euo pipefail
: "${root:?run make freeze}" "${here:?}" "${bin:?}" "${level:?}" "${version:?}" "${format:?}"
PATH=$bin:$PATH
work=$(mktemp -d)
trap '{ jobs -p | xargs -r kill -9; wait; } 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
export no_proxy='*' TZ=UTC

# Members dial the peer addresses in their data directories, so those should be ones that nothing else listens on.
# shellcheck disable=SC2034 # the scripts use it
ip=127.0.31.1

# await repeats a command until it succeeds.
await() {
	local deadline=$((SECONDS + 60))
	while ((SECONDS < deadline)); do
		! "$@" >await.log 2>&1 || return 0
		sleep 0.2
	done
	echo "'$*' still fails after a minute:" >&2
	tail -n 20 ./*.log >&2
	return 1
}

# freeze copies a file to a path in the repository. The path must match one in frozen_files of freeze.sh.
freeze() { install -D -m 644 "$1" "$root/$2"; }

# freeze_dir archives a directory as raftstore/testdata/levelLEVEL-NAME.tar.zst.
freeze_dir() {
	tar -I 'zstd -17' -cf archive.tar.zst -C "$1" .
	freeze archive.tar.zst "raftstore/testdata/level$level-$2.tar.zst"
}
