package disk

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/admitd/admit/internal/atomicfile"
)

// SaveRollbackBackup atomically and durably writes the backup that precedes an upgrade from a feature level, and returns
// its path. It replaces an earlier one of that level, and leaves no partial file.
func SaveRollbackBackup(dir string, level int, write func(io.Writer) error) (string, error) {
	path := filepath.Join(dir, fmt.Sprintf("level-%d.backup", level))
	atomicfile.RemoveLeftovers(path)
	return path, atomicfile.Write(path, func(f *os.File) error { return write(f) })
}
