package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Data is private to its owner: the log holds permit tokens and tenants' payloads. The Raft
// libraries choose their own modes, so their files are restricted right after creation.
const (
	fileMode       fs.FileMode = 0o600
	dirMode        fs.FileMode = 0o700
	groupAndOthers fs.FileMode = 0o077
)

// restrictDataDir restricts dir and the node's files listed below. It leaves other files alone.
func restrictDataDir(dir string) error {
	err := restrict(dir)
	for _, name := range []string{lockFile, IdentityFile, LogEndFile, DigestFile, WALDir, SnapshotsDir} {
		err = errors.Join(err, restrictTree(filepath.Join(dir, name)))
	}
	return err
}

// restrictTree restricts root, if it exists, and everything below it. It follows a link only at root.
func restrictTree(root string) error {
	if target, err := filepath.EvalSymlinks(root); err == nil {
		root = target
	}
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
			return nil
		case err != nil || (!d.IsDir() && !d.Type().IsRegular()):
			return err
		}
		return restrict(path)
	})
}

// restrict removes the access of group and others. It skips a shared directory such as /tmp,
// and what it may not change, such as the root of a Kubernetes volume.
func restrict(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&groupAndOthers == 0 || info.Mode()&fs.ModeSticky != 0 {
		return err
	}
	err = os.Chmod(path, info.Mode()&^groupAndOthers)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
