// Package recording reads recorded requests from tables and logs, for a replay.
//
// A file is streamed through four steps. Its first lines decide its format (format.go). Each line is split into the
// named columns of a table (csv.go, lines.go, format_*.go), without its prefixes (prefix.go) and any JSON around it
// (wrapper.go). Flags and the format's defaults map columns to the fields of a request (mapping.go, field.go).
// The request is then packed into the Traffic (traffic.go).
//
// Assumptions and skipped lines are listed in the file's description (describe.go). Those that may make the replay's
// result wrong are called doubts (doubts.go).
package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/internal/input"
)

const (
	maxFiles    = 1000
	maxLine     = 1 << 20
	maxSpanDays = 400
	maxDuration = 24 * time.Hour
)

// limits bound the memory of a Traffic.
type limits struct{ rows, sources, bytes int }

// Options say how to read the files.
type Options struct {
	// Columns and Set are the values of --column and --set.
	Columns, Set []string
	// Pattern and Descriptors are the values of --pattern and --descriptors, or empty.
	Pattern, Descriptors string
	Time                 input.TimeFormat
	// TimeIs is TimeIsStart, TimeIsEnd or empty. It says which end of a request the logged time is, if the format does
	// not define that or a flag names the time column.
	TimeIs string
	// SkipBadRows counts invalid rows in the file's description instead of failing. An ambiguous time still fails.
	SkipBadRows bool
	// Pool, unless empty, skips the rows that name a different pool.
	Pool string
	// Meters and Keys are the meter and key names that the policies use. A column with such a name needs no flag.
	Meters, Keys []string
	// Stdin is read for the file name "-".
	Stdin io.Reader
	// Progress, unless nil, is called now and then with the number of requests so far.
	Progress func(rows int)
}

// The values of Options.TimeIs.
const (
	TimeIsStart = "start"
	TimeIsEnd   = "end"
)

// OptionError is a malformed flag.
type OptionError struct{ Flag, Value, Problem string }

func (e *OptionError) Error() string { return fmt.Sprintf("%s %.300q: %s", e.Flag, e.Value, e.Problem) }

// Read returns the requests of all files, and fails if there are none. An error has one problem on each line.
func Read(ctx context.Context, files []string, o Options) (*Traffic, error) {
	return read(ctx, files, o, limits{rows: 20_000_000, sources: 1_000_000, bytes: 1 << 30})
}

func read(ctx context.Context, files []string, o Options, most limits) (*Traffic, error) {
	if len(files) > maxFiles {
		return nil, fmt.Errorf("expected at most %d files, got %d; concatenate some", maxFiles, len(files))
	}
	flags, err := parseFlags(files, o)
	if err != nil {
		return nil, err
	}
	var pattern *format
	if o.Pattern != "" {
		pattern, err = patternFormat(o.Pattern)
		if err != nil {
			return nil, &OptionError{"--pattern", o.Pattern, err.Error()}
		}
	}
	b := newBuilder(namesIn(flags, o.Meters, "costs", "actual_costs"), namesIn(flags, o.Keys, "keys"), most)
	b.descriptors, err = parseDescriptors(o.Descriptors)
	if err != nil {
		return nil, &OptionError{"--descriptors", o.Descriptors, err.Error()}
	}
	b.rowEntries = len(b.descriptors.entries())
	for i, arg := range files {
		if slices.Contains(files[:i], arg) {
			return nil, fmt.Errorf("%s is given twice, which would double its requests", displayName(arg))
		}
		r := &fileReader{Options: o, name: displayName(arg), flags: flagsFor(flags, arg), pattern: pattern, out: b, clock: newClock(o.Time)}
		if err := r.read(ctx, arg); err != nil {
			return nil, err
		}
	}
	if b.Len() == 0 {
		problems := []string{"found no requests to replay"}
		for _, f := range b.Files {
			for _, line := range f.Description {
				problems = append(problems, f.Name+": "+line)
			}
		}
		return nil, errors.New(strings.Join(problems, "\n"))
	}
	return b.finish(), nil
}

func displayName(arg string) string {
	if arg == "-" {
		return "stdin"
	}
	return arg
}
