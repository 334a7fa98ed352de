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
	// Noun is the plural name of the rows in error messages, such as "jobs".
	Noun string
	// Key names a column that every file has. The first CSV line with this name, or an alias of it, as a cell is
	// the header row.
	Key protoreflect.Name
	// Aliases maps alternative column names, in lower case without separators, to fields.
	Aliases map[string]protoreflect.Name
	// JSONExample is an example line and CSVExample an example header row, for error messages.
	JSONExample, CSVExample string
	// CheckCSV, if set, validates each row of a CSV file before defaults are applied.
	CheckCSV func(row M) error
	// SetMap parses a map field from a CSV cell or a JSON string, unless the text is a JSON object. The caller
	// quotes text in the error that SetMap returns, unless that error is a *PartError.
	SetMap func(row M, field protoreflect.Name, text string) error
	// SetJSONMap parses a map field from a JSON value that is not a string, normally an object. The object can
	// also be the text of a CSV cell or a JSON string.
	SetJSONMap func(row M, field protoreflect.Name, value json.RawMessage) error
	// MoneyInJSON matches JSON lines that may contain an amount in currency units. Their maps are parsed with
	// SetJSONMap, because protojson would silently read 50.00 as the integer 50.
	MoneyInJSON *regexp.Regexp
	Limits
}

// Limits are the maximum row counts and sizes of a file.
type Limits struct {
	JSONRows, CSVRows int
	// JSONBytes is the maximum size of a JSON Lines file, which is streamed. Sizes count the text in UTF-8.
	JSONBytes int64
	// HeldBytes is the maximum size of a CSV file, which is read into memory instead. It also limits the
	// validated rows kept in memory; the rest go to a temporary file.
	HeldBytes int
}

// Format holds the parsing options that come from flags: how to read times, and which columns to skip.
type Format struct {
	Time           input.TimeFormat
	IgnoredColumns []string
}

// File is a JSON Lines or CSV file. Close it after use.
type File[M proto.Message] struct {
	Schema[M]
	Format
	// Name is the file's name in error messages.
	Name string
	// WithDefaults returns a copy of a row whose unset fields are filled in from the flags.
	WithDefaults func(M) M
	// Check validates each row once, with its defaults applied, while the file is read.
	Check func(Row[M]) error
	// Problems holds the error messages for invalid lines.
	Problems []string

	rows spool
}

// Row is a parsed row, with defaults applied, and its line number.
type Row[M proto.Message] struct {
	Line  int
	Value M
}

// Len returns the number of valid rows.
func (f *File[M]) Len() int { return f.rows.count }

// Close removes the temporary file, if there is one.
func (f *File[M]) Close() { f.rows.close() }

// Where returns the prefix `file:line: ` for a message about a line.
func (f *File[M]) Where(line int) string { return fmt.Sprintf("%s:%d: ", f.Name, line) }

// Fail records a problem on a line. It returns false once the maximum number of problems is reached.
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

// add validates a row and stores it. It returns false if parsing should stop.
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

// Batches yields the valid rows in file order, up to size at a time. It stops after yielding an error.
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
			batch = append(batch, Row[M]{spooled.line, f.WithDefaults(row)})
			if len(batch) == size {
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
