#!/usr/bin/env bash
# Makes the files that this package's tests run. It needs root, and pulls no image.
#
#   DIR/debian      a minimal Debian 12 with systemd
#   DIR/image       the files of deploy/Dockerfile's image, built on stand-ins for its base images
#   DIR/image.json  that image's settings
set -euo pipefail
dir=$(realpath "${1:?usage: prepare.sh DIR}")
self=$(realpath "$0")
cd "$(dirname "$self")/../.."

buildah() { command buildah --root "$dir/store" --runroot "$dir/run" --storage-driver vfs "$@"; }
base_image() { awk -v name="$1" '$1 == "FROM" {for (i = 2; i <= NF; i++) if ($i ~ name) print $i}' deploy/Dockerfile; }

# The build mounts this machine's Go into it.
make_golang() {
	local container root libraries
	container=$(buildah from scratch)
	root=$(buildah mount "$container")
	mkdir "$root/tmp"
	mapfile -t libraries < <(ldd /bin/{sh,install} | grep -o '/lib[^ ]*' | sort -u)
	cp -L --parents /bin/{sh,install} "${libraries[@]}" "$root"
	buildah config -e PATH=/usr/local/go/bin:/bin -e GOPROXY=off -e GOMODCACHE=/mod -e GOCACHE=/cache "$container"
	buildah commit -q "$container" "docker.io/library/$(base_image golang)"
}

make_distroless() {
	local container root
	container=$(buildah from scratch)
	root=$(buildah mount "$container")
	mkdir -p "$root"/{etc,tmp,run,proc,sys,dev,var/lib}
	touch "$root/etc/hosts"
	buildah config -e PATH=/usr/local/bin:/usr/bin:/bin "$container"
	buildah commit -q "$container" "$(base_image distroless)"
}

build_image() {
	make_golang
	make_distroless
	buildah bud --isolation chroot --pull=never -f deploy/Dockerfile --build-arg VERSION=nightly -t admit \
		-v "$(go env GOROOT):/usr/local/go:ro" -v "$(go env GOMODCACHE):/mod:ro" -v "$(go env GOCACHE):/cache" .
	buildah inspect --type image admit | jq .OCIv1.config >"$dir/image.json"
	cp -a "$(buildah mount "$(buildah from --pull=never admit)")" "$dir/image"
}

if [ "${2:-}" = image ]; then
	build_image
	exit
fi
trap wait EXIT
unshare --mount mmdebstrap --quiet --variant=essential --include=systemd,dbus,passwd bookworm "$dir/debian" &
go mod download
unshare --net --mount "$self" "$dir" image
wait $!
