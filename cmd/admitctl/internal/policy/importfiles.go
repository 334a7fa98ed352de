package policy

import (
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/envoyimport"
	"github.com/admitd/admit/internal/input"
)

// maxImportPaths limits the files and directories of one import, which also ends a
// loop of symbolic links.
const maxImportPaths = 2000

// importFiles yields the named files and those below the named directories, one at a time. Within a directory it
// skips names that start with a dot, because a mounted Kubernetes ConfigMap keeps a second copy of each file in
// such a directory.
func (a *app) importFiles(args []string) iter.Seq2[envoyimport.File, error] {
	return func(yield func(envoyimport.File, error) bool) {
		paths := append([]string(nil), args...)
		for i := 0; i < len(paths); i++ {
			path := paths[i]
			info, err := os.Stat(path)
			switch {
			case len(paths) > maxImportPaths:
				err = fmt.Errorf("expected at most %d files and directories; name only those with rate limits", maxImportPaths)
			case path == "-" || (err == nil && (info.Mode().IsRegular() || (i < len(args) && !info.IsDir()))):
				data, err := input.ReadArg(path, a.Stdin, envoyimport.MaxFileBytes)
				if !yield(envoyimport.File{Name: cli.ShownName(path), Data: data}, err) {
					return
				}
				continue
			case err == nil && info.IsDir():
				paths, err = appendEntries(paths, path)
			case err == nil:
				err = fmt.Errorf("%s is not a regular file", path)
			}
			if err != nil {
				yield(envoyimport.File{}, err)
				return
			}
		}
	}
}

func appendEntries(paths []string, dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}
