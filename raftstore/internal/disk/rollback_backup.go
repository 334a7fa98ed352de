package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// SaveRollbackBackup atomically and durably writes the backup that precedes an upgrade from a feature level, and returns
// its path. It replaces an earlier one of that level, and leaves no partial file.
func SaveRollbackBackup(dir string, level int, write func(io.Writer) error) (string, error) {
	path := filepath.Join(dir, fmt.Sprintf("level-%d.backup", level))
	f, err := os.OpenFile(path+TmpSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(write(f), f.Sync(), f.Close()); err != nil {
		return "", err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return "", err
	}
	return path, syncDir(dir)
}
