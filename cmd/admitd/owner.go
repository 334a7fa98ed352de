package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
)

// storePath matches the paths that the store makes in a data directory. Other files there keep their owner.
var storePath = regexp.MustCompile(`^(lock|node\.json|log-end|digest|wal|snapshots|recovery|before-recovery-[^/]*)(\.tmp)?(/|$)`)

// keepingOwner runs a command on a stopped node's data directory. If root runs it, the store's files then get the
// directory's owner, since the node could not open them otherwise. A new directory gets the owner of its parent.
//
// Even a command that reads or fails can create files. Switching to that owner first would not do, because a backup
// is often readable only by root.
func keepingOwner(dir string, stderr io.Writer, command func() error) error {
	existing, owner := nearestExisting(dir)
	result := command()
	if os.Geteuid() != 0 || owner == nil {
		return result
	}
	if owner.Uid == 0 {
		if owner.Gid != 0 && owner.Mode&syscall.S_IWGRP != 0 { // as with fsGroup in Kubernetes
			fmt.Fprintf(stderr, "warning: the data may now belong to root; unless the node runs as root, run chown -R USER %s\n", dir)
		}
		return result
	}
	err := chownStore(existing, dir, int(owner.Uid), int(owner.Gid))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(stderr, "warning: %v; before you start the node, run chown -R %d:%d %s\n", err, owner.Uid, owner.Gid, dir)
	}
	return result
}

// nearestExisting returns dir, or else its nearest parent that exists. The status is nil if that is not a usable directory.
func nearestExisting(dir string) (string, *syscall.Stat_t) {
	info, err := os.Stat(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return nearestExisting(parent)
	}
	if err != nil || !info.IsDir() {
		return dir, nil
	}
	return dir, info.Sys().(*syscall.Stat_t)
}

// chownStore changes the store's files in dir, and the directories from below existing down to dir.
// It follows no link out of existing, whose owner may have put one there.
func chownStore(existing, dir string, uid, gid int) error {
	created, err := filepath.Rel(existing, dir)
	if err != nil {
		return err
	}
	parent, err := os.OpenRoot(existing)
	if err != nil {
		return err
	}
	defer parent.Close()
	data, err := parent.OpenRoot(created)
	if err != nil {
		return err
	}
	defer data.Close()
	_, err = data.Lstat("lock") // without it, --data named some other directory
	if err != nil {
		return err
	}
	err = fs.WalkDir(data.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case storePath.MatchString(path):
			return data.Lchown(path, uid, gid)
		case entry.IsDir():
			return fs.SkipDir
		}
		return nil
	})
	for ; err == nil && created != "."; created = filepath.Dir(created) {
		err = parent.Lchown(created, uid, gid)
	}
	return err
}
