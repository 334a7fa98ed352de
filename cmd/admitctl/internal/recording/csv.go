package recording

import (
	"bufio"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/admitd/admit/internal/input"
)

// maxHeaderLine is how far down the header row can be.
const maxHeaderLine = 100

// header is the row that names the columns.
type header struct {
	// title is the number of lines above the header row.
	title     int
	separator rune
	names     []string
}

func newCSVReader(text io.Reader, separator rune) *csv.Reader {
	rows := csv.NewReader(text)
	rows.Comma, rows.FieldsPerRecord, rows.ReuseRecord = separator, -1, true
	rows.TrimLeadingSpace = separator != '\t' // with tab separators, trimming would swallow empty cells
	return rows
}

// trimCells trims the space around each cell, and drops the empty cells at the end.
func trimCells(cells []string) []string {
	end := 0
	for i := range cells {
		cells[i] = trim(cells[i])
		if cells[i] != "" {
			end = i + 1
		}
	}
	return cells[:end]
}

// findHeader returns the line with the most known column names, or nil. A tie goes to the line with more cells, so that
// a title such as "Date,2030-01-31" loses to the real header.
func findHeader(lines []string, t *table) (best *header) {
	most := 0
	for i, line := range lines[:min(len(lines), maxHeaderLine)] {
		for _, separator := range ",;\t|" {
			names, err := newCSVReader(strings.NewReader(line), separator).Read()
			names, known := trimCells(names), 0
			for _, name := range names {
				if c := t.byFolded[fold(name)]; c != nil && c.wanted {
					known++
				}
			}
			if err == nil && (known > most || (known == most && best != nil && len(names) > len(best.names))) {
				best, most = &header{i, separator, names}, known
			}
		}
	}
	return best
}

// rowLimiter keeps a row with an unclosed quote from growing to the size of the file.
type rowLimiter struct {
	io.Reader
	used int
}

func (l *rowLimiter) Read(p []byte) (int, error) {
	if l.used > maxLine {
		return 0, bufio.ErrTooLong
	}
	n, err := l.Reader.Read(p)
	l.used += n
	return n, err
}

func (r *fileReader) readCSV(ctx context.Context, text io.Reader, h *header) error {
	lines := bufio.NewReader(text)
	for r.line = 1; r.line <= h.title; r.line++ {
		if _, err := lines.ReadString('\n'); err != nil {
			return err
		}
		r.note("left out, above the header")
	}
	for _, name := range h.names {
		if c := r.table.column(name); c.present && c.wanted {
			return fmt.Errorf("the column %q appears twice; remove one", name)
		}
		r.table.put(name, "")
	}
	if err := r.fields.checkColumns(r.table); err != nil {
		return err
	}
	limiter := &rowLimiter{Reader: lines}
	rows := newCSVReader(limiter, h.separator)
	for {
		limiter.used = 0
		cells, err := rows.Read()
		r.line++
		if err == nil {
			start, _ := rows.FieldPos(0)
			r.line = h.title + start
			err = r.addCells(h, cells)
		} else if errors.Is(err, io.EOF) {
			return nil
		} else if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
			r.line = h.title + syntax.StartLine
			err = fmt.Errorf(`%w; put the whole cell in quotes and write a quote in it as ""`, syntax.Err)
			if syntax.Line == syntax.StartLine { // skipping an error that spans lines would skip good rows too
				err = r.badRow(err)
			}
		}
		if err := errors.Join(err, r.checkpoint(ctx)); err != nil {
			return err
		}
	}
}

// groupedByPoint matches a number such as 1.500, which means 1500 in the locales whose spreadsheets separate cells with
// semicolons.
var groupedByPoint = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)

func (r *fileReader) addCells(h *header, cells []string) error {
	switch filled := trimCells(cells); {
	case len(filled) == 0 || slices.Equal(filled, h.names): // concatenated exports repeat the header
		return nil
	case len(cells) < len(h.names) || len(filled) > len(h.names):
		return r.badRow(fmt.Errorf("expected the header's %d cells, got %d; complete the row, or quote a value that contains %q", len(h.names), len(cells), h.separator))
	}
	r.table.clearRow()
	for i, name := range h.names {
		r.table.put(name, cells[i])
	}
	for _, c := range r.fields.duration.choices {
		for _, col := range c.columns {
			if h.separator == ';' && c.unit.scale < 1e9 && groupedByPoint.MatchString(col.value) {
				return r.badRow(badValue(col.name, col.value, &input.AmbiguousError{
					Cause: "between semicolons, a point can separate thousands or decimals; remove it, or separate the cells by commas"}))
			}
		}
	}
	return r.addRow()
}
