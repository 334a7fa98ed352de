# shellcheck shell=sh
# The environment of a test run. Source it from the repository's root, after `make build`.

# Without this, each test package builds its own programs.
export ADMIT_BIN_DIR="$PWD/bin"

# Property tests draw the same inputs in every run.
export RAPID_SEED="${RAPID_SEED:-1}"

# All test clusters share one disk, so a slow fsync can stall every member at once and unseat leaders.
# Their files are therefore kept in memory where there is room (4 GiB).
if grep -qs '^tmpfs /dev/shm ' /proc/mounts && ! grep -qs ' /dev/shm .*noexec' /proc/mounts &&
	[ "$(df -Pk /dev/shm | awk 'NR == 2 {print $4}')" -ge 4194304 ]; then
	export TMPDIR=/dev/shm
fi

# Tests start hundreds of Python processes, each of which would otherwise compile its libraries again.
unset PYTHONDONTWRITEBYTECODE
