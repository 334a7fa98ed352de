package tokens

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/textfile"
)

const (
	maxEntries    = 10_000
	maxFileBytes  = 16 << 20
	byteOrderMark = "\ufeff"
)

// Load reads a tokens file.
func Load(file string) (*Set, error) {
	text, err := Read(file)
	if err != nil {
		return nil, err
	}
	return Parse(file, text)
}

// Read returns the text of a tokens file.
func Read(file string) (string, error) {
	data, err := input.ReadBytes(file, maxFileBytes)
	if err != nil {
		return "", fmt.Errorf("read the tokens: %w", err)
	}
	// Decode replaces invalid UTF-16 with U+FFFD, which would change a name or a scope. The file's own U+FFFD is valid.
	raw, text := string(data), string(textfile.Decode(data))
	own := strings.Count(raw, "\ufffd") + strings.Count(raw, "\xfd\xff") + strings.Count(raw, "\xff\xfd")
	if strings.Count(text, "\ufffd") > own {
		return "", fmt.Errorf("%s is not valid UTF-16: correct it, and save it as UTF-8", file)
	}
	return text, nil
}

// Parse reads the text of a tokens file; file is its name in errors. Blank lines and lines
// that begin with # are skipped. Every other line is one of
//
//	NAME sha256:HEX [OPTION]...
//	NAME cert [OPTION]...
//	NAME cert revoked
//
// where an OPTION is role=R, pool=P, tenant=T, category=C, pool_feedback=true or expires=TIME.
func Parse(file, text string) (*Set, error) {
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than the limit of %d bytes", file, maxFileBytes)
	}
	s := &Set{tokens: map[[sha256.Size]byte]*Entry{}, certificates: map[string]*Entry{}}
	n := 0
	for line := range strings.Lines(text) {
		n++
		// Files that were concatenated have byte-order marks on later lines too.
		if err := s.add(n, strings.TrimSpace(strings.TrimPrefix(line, byteOrderMark))); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", file, n, err)
		}
	}
	return s, nil
}

func (s *Set) add(n int, line string) error {
	switch {
	case strings.Contains(line, "\r"):
		return errors.New("carriage return inside a line: end lines with LF or CRLF")
	case line == "" || line[0] == '#':
		return nil
	case len(s.entries) == maxEntries:
		return fmt.Errorf("more than %d entries: remove unused ones", maxEntries)
	}
	e, err := parseLine(line)
	if err != nil {
		return err
	}
	e.line = n
	if e.Certificate {
		if first := s.certificates[e.Name]; first != nil {
			return fmt.Errorf("this certificate name is also on line %d: keep one of the lines", first.line)
		}
		s.certificates[e.Name] = e
	} else {
		// The same bearer token may be listed twice if its permissions and expiry are the same.
		if first := s.tokens[e.Hash]; first != nil && (!first.Permissions.Equal(e.Permissions) || !first.Expires.Equal(e.Expires)) {
			return fmt.Errorf("this token is also on line %d, with other permissions or another expiry: keep one of the lines", first.line)
		}
		s.tokens[e.Hash] = e
	}
	s.entries = append(s.entries, e)
	return nil
}
