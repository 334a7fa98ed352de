#!/usr/bin/env bash
# Runs a command with the last release's commit in $RELEASE and its source in $RELEASE_DIR.
#
#   tools/releases.sh last make api-check
set -euo pipefail

# The released commits, by feature level, up to the floor.
released=([1]=d816dfa [2]=f6632de [3]=c154805d [4]=97d4fb88 [5]=03f74471 [6]=139b1662 [7]=aa8eda62 [8]=7e464430 [9]=bbb7d27c [10]=2c91f587)

[[ $# -ge 2 && $1 == last ]] || { echo "usage: tools/releases.sh last COMMAND..." >&2 && exit 2; }
shift

commit=${released[${#released[@]}]}
echo "release $commit"
git cat-file -e "$commit" || { echo "commit $commit is missing: run git fetch --unshallow" >&2 && exit 1; }
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"
RELEASE=$commit RELEASE_DIR=$source "$@"
