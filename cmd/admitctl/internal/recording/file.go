package recording

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/textfile"
)

// fileReader adds the requests of one file to a builder.
type fileReader struct {
	Options
	name  string
	flags map[string]mapping
	// pattern is the format of --pattern, or nil.
	pattern *format
	out     *builder
	clock   *clock

	format *format
	// wrapper is nil unless each line is inside a collector's JSON.
	wrapper *wrapper
	// outer removes the prefixes of the file's lines, and inner those inside the wrapper.
	outer, inner prefixes
	table        *table
	fields       *fields

	// line and row are the current ones.
	line int
	row  row
	// repeats is that of the current line.
	repeats  repeats
	previous lastRequest

	scanned, requests int
	// first and last are the Unix nanoseconds of the earliest and the latest request.
	first, last int64
	notes       []note
	// problems are the first bad rows.
	problems []error
}

func (r *fileReader) read(ctx context.Context, arg string) error {
	file := r.Stdin
	if arg != "-" {
		path, err := input.Path(arg)
		if err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		file = f
	}
	firstSource := len(r.out.Sources)
	if err := r.explain(r.readRows(ctx, file)); err != nil {
		return err
	}
	if r.requests > 0 && r.TimeIs == TimeIsEnd && r.logsEnd() && !r.fields.duration.used() {
		return fmt.Errorf("%s: --time-is end needs each request's duration; name its column, as in --column duration_s=COLUMN", r.name)
	}
	if !r.fields.tenant.used() {
		for i := firstSource; i < len(r.out.Sources); i++ {
			r.out.Sources[i].Tenant = r.ownTenant()
		}
	}
	r.out.Files = append(r.out.Files, r.summary())
	return nil
}

// ownTenant returns the tenant for a file without a tenant column: the file's name without its
// extensions.
func (r *fileReader) ownTenant() string {
	name, _, _ := strings.Cut(strings.TrimLeft(filepath.Base(r.name), "."), ".")
	return toID(name)
}

func (r *fileReader) setFormat(f *format) {
	r.format, r.table, r.row = f, newTable(), r.out.newRow()
	r.fields = r.newFields(r.table, f)
	if r.wrapper != nil && !r.fields.time.flagged {
		r.fields.time.addChoice(r.table, f, newMapping("time="+collectedColumn))
	}
}

func (r *fileReader) readRows(ctx context.Context, file io.Reader) error {
	r.setFormat(csvFormat)
	text, head, err := decode(file)
	if err != nil || (trim(head) == "" && len(head) < textfile.HeadBytes) {
		return err
	}
	whole := strings.Split(head, "\n")
	r.outer.numbered = hasLineNumbers(whole)
	lines, p := make([]string, len(whole)), r.outer
	for i := range whole {
		lines[i], _ = r.withoutPrefixes(&p, whole[i])
	}
	form, title := r.detectLines(lines)
	if form == jsonFormat || r.pattern != nil {
		if w, inner, innerTitle := r.detectWrapper(lines); w != nil {
			r.wrapper, form, title = w, inner, innerTitle
		}
	}
	switch h := findHeader(whole, r.table); {
	case r.pattern != nil:
		form = r.pattern
	case h != nil && r.wrapper == nil && (form == nil || h.title < title):
		return r.readCSV(ctx, text, h)
	case form == nil || indentedJSON.MatchString(head):
		return unknownFormat(head)
	}
	r.setFormat(form)
	err = r.readLines(ctx, text, title)
	if (err != nil && r.fields.time.used()) || (form != jsonFormat && len(r.table.seen) == 0) {
		return err
	}
	if missing := r.fields.checkColumns(r.table); missing != nil && ctx.Err() == nil {
		r.line, r.problems = 0, nil // the missing column caused those row errors
		return missing
	}
	if form == jsonFormat && len(r.fields.entries) == 0 && !r.fields.tenant.used() && r.table.column("level").seen && r.table.column("msg").seen {
		r.line = 0
		return errors.New("expected requests, got a program's log messages in the first MiB; if each is a request, pass --column tenant=COLUMN or --set tenant=NAME")
	}
	return err
}

// explain combines err, which ended the reading and may be nil, with the errors of the bad
// rows, unless those are skipped.
func (r *fileReader) explain(err error) error {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%s: the gzip data is cut off; copy the file again, or pipe what it has through zcat", r.name)
	case errors.Is(err, bufio.ErrTooLong):
		err = fmt.Errorf("the row exceeds the limit of %d bytes; check for an unclosed quote, or remove it", maxLine)
	}
	if err != nil {
		err = r.locate(err)
	}
	if r.SkipBadRows || len(r.problems) == 0 {
		return err
	}
	return errors.Join(append(r.problems, err, errors.New("correct the bad rows, or leave them out with --skip-bad-rows"))...)
}

func (r *fileReader) locate(err error) error {
	if r.line == 0 {
		return fmt.Errorf("%s: %w", r.name, err)
	}
	return fmt.Errorf("%s:%d: %w", r.name, r.line, err)
}

// badRow records an invalid row. It returns an error only if reading must stop.
func (r *fileReader) badRow(err error) error {
	r.doubt("left out, bad rows")
	if _, ambiguous := errors.AsType[*input.AmbiguousError](err); ambiguous && !r.SkipBadRows {
		return err // later rows would have the same error
	}
	if len(r.problems) < input.MaxErrors {
		r.problems = append(r.problems, r.locate(err))
	} else if !r.SkipBadRows {
		return fmt.Errorf("only the first %d problems are shown", input.MaxErrors)
	}
	return nil
}

// checkpoint is called for each line. Now and then it reports progress, and checks the context.
func (r *fileReader) checkpoint(ctx context.Context) error {
	r.scanned++
	if r.scanned%8192 != 0 {
		return nil
	}
	if r.Progress != nil {
		r.Progress(r.out.Len())
	}
	return ctx.Err()
}
