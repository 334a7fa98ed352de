package bulk

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/textfile"
)

const maxLine = 64 << 10 // in bytes; far more than any valid row needs

// Load reads the file at the path arg, or stdin for "-". If the file has problems, it prints them and
// returns an error.
func (f *File[M]) Load(ctx context.Context, a *cli.App, arg string) error {
	r := a.Stdin
	if arg != "-" {
		path, err := input.Path(arg)
		if err != nil {
			return err
		}
		opened, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = opened.Close() }()
		r = opened
	}
	if err := cmp.Or(f.Read(interruptible{ctx, r}), ctx.Err()); err != nil {
		return err
	}
	return f.Report(a)
}

// interruptible ends a long read when the user interrupts the command.
type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.r.Read(p)
}

var jsonArray = regexp.MustCompile(`^\[\s*[{\]]`)

// Read parses r, storing valid rows and recording invalid ones in Problems. It streams JSON Lines, and reads CSV
// into memory first.
func (f *File[M]) Read(r io.Reader) error {
	text, head, err := textfile.Lines(bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return err
	}
	switch start := bytes.TrimSpace(head); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0")):
		f.Fail(1, errors.New("this is a workbook or an archive; save the sheet as CSV UTF-8"))
	case bytes.IndexByte(head[:min(len(head), 4)], 0) >= 0:
		f.Fail(1, errors.New("expected text in UTF-8, or in UTF-16 with a byte-order mark"))
	case jsonArray.Match(start):
		f.Fail(1, errors.New("expected one JSON object per line, got an array; convert it with jq -c '.[]'"))
	case bytes.HasPrefix(start, []byte("{")):
		f.parseJSONLines(text)
	default:
		data, err := textfile.ReadAll(f.Name, text, f.HeldBytes)
		if err != nil {
			return err
		}
		if len(bytes.TrimSpace(data)) > 0 && f.linesFit(data) {
			f.parseCSV(data)
		}
	}
	return nil
}

var errLongLine = fmt.Errorf("the line exceeds the limit of %d bytes", maxLine)

func (f *File[M]) linesFit(data []byte) bool {
	line := 0
	for text := range bytes.Lines(data) {
		line++
		if len(text) > maxLine {
			f.Fail(line, errLongLine)
			return false
		}
	}
	return true
}
