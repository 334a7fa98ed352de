// Package atomicfile replaces files so that, even after a crash, each has either its old or its new content.
// It adds to renameio a flush of the directory, without which a power failure can undo the replacement.
package atomicfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
)

// Write replaces path with a file that write fills. The mode is 0600, unless write changes it.
// If write fails, path is unchanged.
func Write(path string, write func(*os.File) error) error {
	return WriteVia(filepath.Dir(path), path, write)
}

// WriteVia is Write with the temporary file in tempDir, which must be on the same file system as path.
func WriteVia(tempDir, path string, write func(*os.File) error) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	defer dir.Close()
	pending, err := renameio.NewPendingFile(path, renameio.WithTempDir(tempDir))
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	defer pending.Cleanup()
	if err := write(pending.File); err != nil {
		return err
	}
	if err := pending.CloseAtomicallyReplace(); err != nil {
		return err
	}
	return dir.Sync()
}

// RemoveLeftovers removes the temporary files of Writes to path that a crash interrupted. Their names are random, so
// no later Write reuses them. No Write to path may be in flight. Errors are ignored, because a leftover only takes space.
func RemoveLeftovers(path string) {
	dir := filepath.Dir(path)
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		number, ok := strings.CutPrefix(entry.Name(), "."+filepath.Base(path))
		if ok && number != "" && strings.Trim(number, "0123456789") == "" {
			_ = os.Remove(filepath.Join(dir, entry.Name()))
		}
	}
}
