package cluster

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/admitd/admit/internal/atomicfile"
)

// replaceFile is atomicfile.Write for a path that a user gave. It follows a link, and refuses a device or a directory.
func replaceFile(path string, write func(*os.File) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s exists and is not a regular file; choose another name", path)
	}
	return atomicfile.Write(path, write)
}
