package bulk

import (
	"encoding/json"
	"fmt"
	"iter"
	"regexp"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/input"
)

// Schema describes a kind of file. A row is a message M, and the columns are its fields.
type Schema[M proto.Message] struct {
	// Noun is what errors call the rows, such as "entries".
	Noun string
	// Key is the column that identifies the header row.
	Key protoreflect.Name
	// Aliases are other names of fields, in lower case without separators.
	Aliases map[string]protoreflect.Name
	// JSONExample is a line, and CSVExample a header row.
	JSONExample, CSVExample string
	// CheckCSV, if set, sees each row of a CSV file without its defaults.
	CheckCSV func(row M) error
	// SetMap parses a map field from a cell or a JSON string. Its error omits the text, or is a *PartError.
	SetMap func(row M, field protoreflect.Name, text string) error
	// SetJSONMap parses a map field from any other JSON value.
	SetJSONMap func(row M, field protoreflect.Name, value json.RawMessage) error
	// MoneyInJSON matches the lines whose maps must go through SetJSONMap, because the API's JSON form reads 50.00 as 50.
	MoneyInJSON *regexp.Regexp
	Limits
}

// Limits bound a file.
type Limits struct {
	JSONRows, CSVRows int
	// JSONBytes limits JSON Lines in UTF-8, which are streamed.
	JSONBytes int64
	// HeldBytes limits any other file, and the checked rows that stay in memory.
	HeldBytes int
}

// Format holds the options for what a file cannot say about itself.
type Format struct {
	Time           input.TimeFormat
	IgnoredColumns []string
}

// File is a JSON Lines or CSV file. Close it after use.
type File[M proto.Message] struct {
	Schema[M]
	Format
	// Name is what errors call the file.
	Name string
	// WithDefaults returns a copy of a row with what it leaves out taken from the flags.
	WithDefaults func(M) M
	// Check sees each row once, with its defaults, while the file is read.
	Check func(Row[M]) error
	// Problems has a text for each invalid line.
	Problems []string

	rows spool
}

// Row is a row with its defaults.
type Row[M proto.Message] struct {
	Line  int
	Value M
}

// Len returns the number of valid rows.
func (f *File[M]) Len() int { return f.rows.count }

// Close removes the temporary file, if there is one.
func (f *File[M]) Close() { f.rows.close() }

// Where returns `file:line: `.
func (f *File[M]) Where(line int) string { return fmt.Sprintf("%s:%d: ", f.Name, line) }

// Fail records a problem, and reports whether to look for more.
func (f *File[M]) Fail(line int, err error) bool {
	f.Problems = append(f.Problems, fmt.Sprintf("%s%v", f.Where(line), err))
	return len(f.Problems) < input.MaxErrors
}

// Report prints the problems, and returns an error if there are any.
func (f *File[M]) Report(a *cli.App) error {
	for _, problem := range f.Problems {
		a.Say("admitctl: %s", cli.Escape(problem))
	}
	switch n := len(f.Problems); {
	case n == 0:
		return nil
	case n >= input.MaxErrors:
		a.Say("stopped after %d errors", n)
	}
	a.Say("nothing was sent")
	return &cli.CodeError{Code: cli.ExitFailure}
}

// add checks and keeps a row, and reports whether to read on.
func (f *File[M]) add(line int, row M, maxRows int) bool {
	if f.rows.count == maxRows {
		f.Fail(line, fmt.Errorf("the file exceeds the limit of %d %s; split it", maxRows, f.Noun))
		return false
	}
	if err := f.Check(Row[M]{line, f.WithDefaults(row)}); err != nil {
		return f.Fail(line, err)
	}
	encoded, err := proto.Marshal(row)
	if err != nil {
		return f.Fail(line, err)
	}
	if err := f.rows.add(spooledRow{line, encoded}, f.HeldBytes); err != nil {
		f.Fail(line, err)
		return false
	}
	return true
}

// Batches yields the rows from the first, size at a time, and stops after an error.
func (f *File[M]) Batches(size int) iter.Seq2[[]Row[M], error] {
	return func(yield func([]Row[M], error) bool) {
		var batch []Row[M]
		for spooled, err := range f.rows.rows() {
			row := f.newRow()
			if err == nil {
				err = proto.Unmarshal(spooled.data, row)
			}
			if err != nil {
				yield(nil, fmt.Errorf("cannot read the checked %s back: %w", f.Noun, err))
				return
			}
			if batch = append(batch, Row[M]{spooled.line, f.WithDefaults(row)}); len(batch) == size {
				if !yield(batch, nil) {
					return
				}
				batch = nil
			}
		}
		if len(batch) > 0 {
			yield(batch, nil)
		}
	}
}
