package due

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxHeaderLine is how far down the header row can be.
const maxHeaderLine = 100

// header is the row that names the columns.
type header struct {
	line, offset int
	separator    rune
	names        []string
	// fields has nil for a column that is ignored or has no name.
	fields []protoreflect.FieldDescriptor
}

func newCSVReader(r io.Reader, separator rune) *csv.Reader {
	rows := csv.NewReader(r)
	rows.Comma, rows.FieldsPerRecord = separator, -1
	rows.TrimLeadingSpace = separator != '\t' // it would swallow empty cells
	return rows
}

// findHeader returns the first line with a key column, split where that gives the most cells.
func findHeader(data []byte) *header {
	line, offset := 0, 0
	for text := range bytes.Lines(data) {
		if line++; line > maxHeaderLine {
			break
		}
		var best *header
		for _, separator := range ",;\t|" {
			names, err := newCSVReader(bytes.NewReader(text), separator).Read()
			hasKey := slices.ContainsFunc(names, func(name string) bool { return foldName(name) == "key" })
			if err == nil && hasKey && (best == nil || len(names) > len(best.names)) {
				best = &header{line: line, offset: offset, separator: separator, names: names}
			}
		}
		if best != nil {
			return best
		}
		offset += len(text)
	}
	return nil
}

func (h *header) resolve(ignored []string) error {
	h.fields = make([]protoreflect.FieldDescriptor, len(h.names))
	for i, name := range h.names {
		name = strings.TrimSpace(name)
		h.names[i] = name
		if name == "" || slices.ContainsFunc(ignored, func(s string) bool { return foldName(s) == foldName(name) }) {
			continue
		}
		field := fieldNamed(name)
		switch {
		case field == nil:
			return fmt.Errorf("unknown column %.64q; skip it with --ignore-columns, or rename it to one of %s", name, fieldList())
		case slices.Contains(h.fields, field):
			return fmt.Errorf("column %q appears twice; remove one", name)
		}
		h.fields[i] = field
	}
	return nil
}

// rowLimiter keeps a row with quoted line breaks from growing to the size of the file.
type rowLimiter struct {
	io.Reader
	used int
}

func (l *rowLimiter) Read(p []byte) (int, error) {
	if l.used > maxEntryLine {
		return 0, fmt.Errorf("the row exceeds the limit of %d bytes; check for an unclosed quote", maxEntryLine)
	}
	n, err := l.Reader.Read(p)
	l.used += n
	return n, err
}

func (f *entryFile) parseCSV(data []byte) {
	h := findHeader(data)
	if h == nil {
		f.fail(1, errors.New(`expected JSON Lines such as {"tenant": "acme", "key": "k1"}, or CSV with a header row such as tenant,key`))
		return
	}
	if err := h.resolve(f.format.ignoredColumns); err != nil {
		f.fail(h.line, err)
		return
	}
	limiter := &rowLimiter{Reader: bytes.NewReader(data[h.offset:])}
	rows := newCSVReader(limiter, h.separator)
	rows.ReuseRecord = true
	for line, more := h.line, true; more; {
		limiter.used = 0
		cells, err := rows.Read()
		var syntax *csv.ParseError
		switch {
		case errors.Is(err, io.EOF):
			return
		case errors.As(err, &syntax):
			more = f.fail(h.line-1+syntax.StartLine, fmt.Errorf(`%w; put the whole cell in quotes and write a quote in it as ""`, syntax.Err))
			continue
		case err != nil:
			f.fail(line+1, err)
			return
		}
		start, _ := rows.FieldPos(0)
		line = h.line - 1 + start
		for i := range cells {
			cells[i] = strings.TrimSpace(strings.TrimPrefix(cells[i], "\ufeff"))
		}
		// Concatenated exports repeat the header.
		if slices.Equal(cells, h.names) || !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
			continue
		}
		if spec, err := f.format.csvEntry(h, cells); err != nil {
			more = f.fail(line, err)
		} else {
			more = f.add(line, spec, maxCSVEntries)
		}
	}
}

// roundedNumber is how spreadsheets save a long number.
var roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

func (f *fileFormat) csvEntry(h *header, cells []string) (*admitv1.EntrySpec, error) {
	spec := &admitv1.EntrySpec{}
	for i, cell := range cells {
		switch {
		case cell == "":
			continue
		case i >= len(h.names) || h.names[i] == "":
			return nil, fmt.Errorf("cell %d, %.64q, has no column name; name the column, or quote a value that contains %q", i+1, cell, h.separator)
		case h.fields[i] == nil:
			continue
		}
		switch field := h.fields[i]; {
		case !utf8.ValidString(cell):
			return nil, fmt.Errorf("%s: %.64q is not UTF-8; save the file as CSV UTF-8", field.Name(), cell)
		case field.Kind() == protoreflect.StringKind && roundedNumber.MatchString(cell):
			return nil, fmt.Errorf("%s: %q is a number that a spreadsheet has rounded; format the column as text", field.Name(), cell)
		}
		if err := f.set(spec, h.fields[i], cell); err != nil {
			return nil, err
		}
	}
	return spec, nil
}
