package input

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/admitd/admit/internal/textfile"
)

// MaxErrors is the most errors to show for one file.
const MaxErrors = 100

// ErrDamagedText is the error for a value with invalid UTF-8 or U+FFFD, which would name another tenant or key than
// the one that was meant.
var ErrDamagedText = errors.New("the text has invalid bytes, or U+FFFD in their place; correct it, and save the file as UTF-8")

// ReadFile returns the text of a file of at most limit bytes. The path may start with ~.
func ReadFile(path string, limit int) ([]byte, error) {
	data, err := ReadBytes(path, limit)
	return textfile.Decode(data), err
}

// ReadBytes is like ReadFile, but does not decode the file.
func ReadBytes(path string, limit int) ([]byte, error) {
	path, err := Path(path)
	if err != nil {
		return nil, err
	}
	return textfile.ReadBytes(path, limit)
}

// IsPipe reports whether a file can be read only once, like a shell's <(command).
func IsPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// ReadArg is ReadFile for a command's argument, where "-" means stdin.
func ReadArg(arg string, stdin io.Reader, limit int) ([]byte, error) {
	if arg == "-" {
		data, err := textfile.ReadAll("stdin", stdin, limit)
		return textfile.Decode(data), err
	}
	return ReadFile(arg, limit)
}

// Path replaces a leading ~ or ~/ with the home directory.
func Path(path string) (string, error) {
	if path != "~" && !strings.HasPrefix(path, "~/") {
		return path, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot expand ~ in %q: %w", path, err)
	}
	return home + path[1:], nil
}
