package bulk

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
)

// maxHeaderLine is the last line of a file on which findHeader looks for the header row.
const maxHeaderLine = 100

// header is the row that names the columns.
type header struct {
	line, offset int
	separator    rune
	names        []string
	// fields maps each column to its message field, or to nil if the column is ignored or has no
	// name.
	fields []protoreflect.FieldDescriptor
}

func newCSVReader(r io.Reader, separator rune) *csv.Reader {
	rows := csv.NewReader(r)
	rows.Comma, rows.FieldsPerRecord = separator, -1
	rows.TrimLeadingSpace = separator != '\t' // with tabs, trimming would swallow empty cells
	return rows
}

// findHeader returns the first line that contains the Key column, or nil. It detects the separator
// by choosing the one that splits that line into the most cells.
func (s *Schema[M]) findHeader(data []byte) *header {
	line, offset := 0, 0
	for text := range bytes.Lines(data) {
		line++
		if line > maxHeaderLine {
			break
		}
		var best *header
		for _, separator := range ",;\t|" {
			names, err := newCSVReader(bytes.NewReader(text), separator).Read()
			hasKey := slices.ContainsFunc(names, func(name string) bool {
				field := s.field(name)
				return field != nil && field.Name() == s.Key
			})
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

func (f *File[M]) resolve(h *header) error {
	h.fields = make([]protoreflect.FieldDescriptor, len(h.names))
	for i, name := range h.names {
		name = strings.TrimSpace(name)
		h.names[i] = name
		if name == "" || slices.ContainsFunc(f.IgnoredColumns, func(s string) bool { return foldName(s) == foldName(name) }) {
			continue
		}
		field := f.field(name)
		switch {
		case field == nil:
			return fmt.Errorf("unknown column %.64q; skip it with --ignore-columns, or rename it to one of %s", name, f.fieldList())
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
	if l.used > maxLine {
		return 0, fmt.Errorf("the row exceeds the limit of %d bytes; check for an unclosed quote", maxLine)
	}
	n, err := l.Reader.Read(p)
	l.used += n
	return n, err
}

func (f *File[M]) parseCSV(data []byte) {
	h := f.findHeader(data)
	if h == nil {
		f.Fail(1, fmt.Errorf("expected JSON Lines such as %s, or CSV with a header row such as %s", f.JSONExample, f.CSVExample))
		return
	}
	if err := f.resolve(h); err != nil {
		f.Fail(h.line, err)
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
			more = f.Fail(h.line-1+syntax.StartLine, fmt.Errorf(`%w; put the whole cell in quotes and write a quote in it as ""`, syntax.Err))
			continue
		case err != nil:
			f.Fail(line+1, err)
			return
		}
		start, _ := rows.FieldPos(0)
		line = h.line - 1 + start
		for i := range cells {
			cells[i] = strings.TrimSpace(strings.TrimPrefix(cells[i], "\ufeff"))
		}
		// Skip blank rows, and repeats of the header, which concatenated exports contain.
		if slices.Equal(cells, h.names) || !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
			continue
		}
		if row, err := f.csvRow(h, cells); err != nil {
			more = f.Fail(line, err)
		} else {
			more = f.add(line, row, f.CSVRows)
		}
	}
}

// roundedNumber matches a long number that a spreadsheet has rounded to scientific notation, such
// as 1.23E+15.
var roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

func (f *File[M]) csvRow(h *header, cells []string) (M, error) {
	row := f.newRow()
	for i, cell := range cells {
		switch {
		case cell == "":
			continue
		case i >= len(h.names) || h.names[i] == "":
			return row, fmt.Errorf("cell %d, %.64q, has no column name; name the column, or quote a value that contains %q", i+1, cell, h.separator)
		case h.fields[i] == nil:
			continue
		}
		switch field := h.fields[i]; {
		case strings.ContainsRune(cell, utf8.RuneError): // also matches invalid UTF-8
			return row, fmt.Errorf("%s: %.64q is not UTF-8, or has U+FFFD in place of invalid bytes; correct it, and save the file as CSV UTF-8", field.Name(), cell)
		case field.Kind() == protoreflect.StringKind && roundedNumber.MatchString(cell):
			return row, fmt.Errorf("%s: %q is a number that a spreadsheet has rounded; format the column as text", field.Name(), cell)
		}
		if err := f.set(row, h.fields[i], cell); err != nil {
			return row, err
		}
	}
	if f.CheckCSV != nil {
		return row, f.CheckCSV(row)
	}
	return row, nil
}
