package due

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const maxEntryLine = 64 << 10 // far above what the longest entry takes

// The limits of a file are variables so that tests can lower them.
var (
	maxJSONEntries       = 10_000_000 // what a pool holds by default
	maxJSONBytes   int64 = 4 << 30
	maxCSVEntries        = 1_000_000
	// maxHeldBytes limits a file that is parsed in memory, and the part of a spool that is there.
	maxHeldBytes = 64 << 20
)

// namedEntry is an entry with the place it comes from, as `file:line: `, or "".
type namedEntry struct {
	spec  *admitv1.EntrySpec
	where string
}

// fileFormat holds the options for what a file cannot say about itself.
type fileFormat struct {
	timeFormat
	ignoredColumns []string
}

// entryFile is a JSON Lines or CSV file of entries.
type entryFile struct {
	name     string
	defaults *admitv1.EntrySpec
	format   fileFormat

	rows     spool
	problems []string
	// level2 names an option in the file that needs feature level 2.
	level2 string
}

var jsonArray = regexp.MustCompile(`^\[\s*[{\]]`)

// read fills rows and problems. It streams JSON Lines in UTF-8, and holds anything else in memory.
func (f *entryFile) read(r io.Reader) error {
	buffered := bufio.NewReaderSize(r, maxEntryLine+1)
	head, err := buffered.Peek(maxEntryLine)
	switch {
	case errors.Is(err, io.EOF): // reading on would wait for a second end of input from a terminal
		buffered = bufio.NewReader(bytes.NewReader(head))
	case err != nil:
		return err
	}
	text := bytes.TrimSpace(bytes.TrimPrefix(head, []byte("\ufeff")))
	if bytes.HasPrefix(text, []byte("{")) && !bytes.HasPrefix(text, []byte("{\x00")) && bytes.Contains(head, []byte("\n")) {
		f.parseJSONLines(buffered)
		return nil
	}
	data, err := input.Read(f.name, buffered, maxHeldBytes)
	if err != nil {
		return err
	}
	f.parse(data)
	return nil
}

// parse is read for the whole text of a file.
func (f *entryFile) parse(data []byte) {
	if !bytes.Contains(data, []byte("\n")) {
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n")) // Excel's Macintosh format
	}
	switch text := bytes.TrimSpace(data); {
	case len(text) == 0:
	case bytes.HasPrefix(data, []byte("PK\x03\x04")), bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")):
		f.fail(1, errors.New("this is a workbook or an archive; save the sheet as CSV UTF-8"))
	case bytes.IndexByte(data[:min(len(data), 4)], 0) >= 0:
		f.fail(1, errors.New("expected text in UTF-8, or in UTF-16 with a byte-order mark"))
	case jsonArray.Match(text):
		f.fail(1, errors.New("expected one JSON object per line, got an array; convert it with jq -c '.[]'"))
	case !f.linesFit(data):
	case text[0] == '{':
		f.parseJSONLines(bytes.NewReader(data))
	default:
		f.parseCSV(data)
	}
}

var errLongLine = fmt.Errorf("the line exceeds the limit of %d bytes", maxEntryLine)

func (f *entryFile) linesFit(data []byte) bool {
	line := 0
	for text := range bytes.Lines(data) {
		if line++; len(text) > maxEntryLine {
			f.fail(line, errLongLine)
			return false
		}
	}
	return true
}

// fail records a problem, and reports whether to look for more.
func (f *entryFile) fail(line int, err error) bool {
	f.problems = append(f.problems, fmt.Sprintf("%s%v", f.where(line), err))
	return len(f.problems) < input.MaxErrors
}

// add checks and keeps an entry, and reports whether to read on.
func (f *entryFile) add(line int, spec *admitv1.EntrySpec, maxEntries int) bool {
	if f.rows.count == maxEntries {
		f.fail(line, fmt.Errorf("the file exceeds the limit of %d entries; split it", maxEntries))
		return false
	}
	full := f.withDefaults(spec)
	if err := checkEntry(full); err != nil {
		return f.fail(line, err)
	}
	encoded, err := proto.Marshal(spec)
	if err != nil {
		return f.fail(line, err)
	}
	if f.level2 == "" {
		f.level2 = level2Option(&admitv1.ScheduleRequest{Entries: []*admitv1.EntrySpec{full}})
	}
	if err := f.rows.add(entryRow{line, encoded}); err != nil {
		f.fail(line, err)
		return false
	}
	return true
}

// batches yields the entries from the first, size at a time, and stops after an error.
func (f *entryFile) batches(size int) iter.Seq2[[]namedEntry, error] {
	return func(yield func([]namedEntry, error) bool) {
		var batch []namedEntry
		for row, err := range f.rows.rows() {
			spec := &admitv1.EntrySpec{}
			if err == nil {
				err = proto.Unmarshal(row.spec, spec)
			}
			if err != nil {
				yield(nil, fmt.Errorf("cannot read the checked entries back: %w", err))
				return
			}
			if batch = append(batch, namedEntry{f.withDefaults(spec), f.where(row.line)}); len(batch) == size {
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

func (f *entryFile) where(line int) string { return fmt.Sprintf("%s:%d: ", f.name, line) }

// withDefaults returns the entry with what it leaves out taken from the flags.
func (f *entryFile) withDefaults(spec *admitv1.EntrySpec) *admitv1.EntrySpec {
	merged := proto.CloneOf(f.defaults)
	if spec.GetDeadline() != nil {
		merged.Deadline = nil // Merge would mix the seconds of one with the nanoseconds of the other
	}
	proto.Merge(merged, spec)
	return merged
}

var entryField = regexp.MustCompile(`^entries\[(\d+)\]\.?`)

// inFile names the line of the file that a status means by `entries[3].key`.
func inFile(err error, batch []namedEntry) error {
	st, ok := status.FromError(err)
	if !ok || batch[0].where == "" {
		return err
	}
	var lines []string
	for _, detail := range st.Details() {
		bad, ok := detail.(*errdetails.BadRequest)
		if !ok {
			continue
		}
		for _, v := range bad.GetFieldViolations() {
			m := entryField.FindStringSubmatch(v.GetField())
			if m == nil {
				continue
			}
			if i, _ := strconv.Atoi(m[1]); i < len(batch) {
				lines = append(lines, fmt.Sprintf("%s%s: %s", batch[i].where, v.GetField()[len(m[0]):], v.GetDescription()))
			}
		}
	}
	if len(lines) == 0 {
		return err
	}
	return fmt.Errorf("%s", strings.Join(lines, "; "))
}
