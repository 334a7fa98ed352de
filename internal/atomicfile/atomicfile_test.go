package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAFailedWriteChangesNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	for _, c := range []struct {
		text string
		err  error
	}{{"old", nil}, {"new", errors.New("disk full")}} {
		err := Write(path, func(f *os.File) error {
			_, err := f.WriteString(c.text)
			return errors.Join(err, c.err)
		})
		text, _ := os.ReadFile(path)
		files, _ := os.ReadDir(filepath.Dir(path))
		if !errors.Is(err, c.err) || string(text) != "old" || len(files) != 1 {
			t.Fatalf("writing %q: got the error %v, the text %q and the files %v", c.text, err, text, files)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("got %v, %v; want mode 0600", info, err)
	}
}

// The leftover gets its name from renameio, so this fails if that library changes its naming.
func TestRemoveLeftovers(t *testing.T) {
	dir := t.TempDir()
	path, leftover := filepath.Join(dir, "state"), ""
	err := Write(path, func(f *os.File) error {
		leftover = f.Name()
		return nil
	})
	err = errors.Join(err, os.WriteFile(leftover, nil, 0o600), os.WriteFile(filepath.Join(dir, ".state.swp"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	RemoveLeftovers(path)
	files, _ := os.ReadDir(dir)
	if len(files) != 2 || files[0].Name() != ".state.swp" || files[1].Name() != "state" {
		t.Errorf("got %v, want .state.swp and state", files)
	}
}
