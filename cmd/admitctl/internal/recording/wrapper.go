package recording

import (
	"slices"
	"strings"

	"github.com/tidwall/gjson"
)

// wrapper describes the JSON in which a log collector wraps each line. line and time are the paths of the original line
// and of the collection time.
type wrapper struct {
	line, time string
	// ambiguous is true if an unwrapped request log could have a field of the same name.
	ambiguous bool
}

// wrappers are those of Docker, of Loki's logcli, and of Datadog's archives, API and exports.
var wrappers = []wrapper{
	{line: "log", time: "time"},
	{line: "line", time: "timestamp"},
	{line: "message", time: "date", ambiguous: true},
	{line: "attributes.message", time: "attributes.timestamp"},
	{line: "content.message", time: "content.timestamp"},
}

// collectedColumn has the wrapper's time, for lines without their own.
const collectedColumn = "collected_at"

// dockerPart is the length at which Docker splits a line. Each part but the last lacks the line break.
const dockerPart = 16 << 10

// unwrap returns the original line inside a collector's JSON, without its prefixes, or false if line is not wrapped in this way.
func (r *fileReader) unwrap(w *wrapper, p *prefixes, line string) (string, bool) {
	if !strings.HasPrefix(line, "{") {
		return "", false
	}
	inner := gjson.Get(line, w.line)
	text := inner.Str
	// A character that the split cuts in two makes the part a few bytes longer.
	partial := w.line == "log" && len(text) >= dockerPart && len(text) < dockerPart+16 && !strings.HasSuffix(text, "\n")
	if partial || len(p.parts) > 0 {
		text = p.join("docker "+gjson.Get(line, "stream").Str, text, partial)
	}
	text, _ = r.withoutPrefixes(p, text)
	return text, inner.Type == gjson.String
}

// detectWrapper returns the wrapper of a file's lines, with the format inside it and the number of lines above the first row.
func (r *fileReader) detectWrapper(lines []string) (_ *wrapper, form *format, title int) {
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "{") }) {
		return nil, nil, 0
	}
	for i := range wrappers {
		inner, p := make([]string, len(lines)), new(prefixes)
		for n, line := range lines {
			inner[n], _ = r.unwrap(&wrappers[i], p, line)
		}
		form, title = r.detectLines(inner)
		if form != nil && (r.pattern != nil || wrappers[i].wraps(lines, form)) {
			return &wrappers[i], form, title
		}
	}
	return nil, nil, 0
}

// wraps reports whether the lines really are a collector's JSON, and not request records that happen to have the
// wrapper's field. Lines with a tenant field are request records. An ambiguous wrapper must have its time field. Around
// plain JSON, a wrapper must have that field and be unambiguous.
func (w *wrapper) wraps(lines []string, inner *format) bool {
	t := newTable()
	for _, line := range lines {
		t.clearRow()
		_ = splitJSON(t, line) // only the names of the columns matter
	}
	if t.column("tenant").seen || t.column("tenant_id").seen {
		return false
	}
	hasTime := slices.ContainsFunc(lines, func(line string) bool { return gjson.Get(line, w.time).Exists() })
	if inner == jsonFormat {
		return hasTime && !w.ambiguous
	}
	return hasTime || !w.ambiguous
}

// splitLine puts a line's cells into the table, and returns the line without any wrapper.
func (r *fileReader) splitLine(line string) (string, error) {
	if r.wrapper == nil {
		return line, r.format.split(r.table, line)
	}
	inner, found := r.unwrap(r.wrapper, &r.inner, line)
	switch {
	case strings.HasPrefix(line, "{") && !gjson.Valid(line):
		return line, errInvalidJSON
	case !found:
		return line, errOtherLine
	case inner == "":
		return inner, errDirective
	}
	err := r.format.split(r.table, inner)
	if err == nil {
		r.putWrapperColumns(line)
	}
	return inner, err
}

// putWrapperColumns adds columns from the collector's JSON to the row: the collection time, and any field that a flag
// names and the inner line lacks.
func (r *fileReader) putWrapperColumns(line string) {
	put := func(column, path string) {
		if r.table.column(column).present {
			return
		}
		if value := gjson.Get(line, path); value.Exists() {
			r.table.put(column, value.String())
		}
	}
	put(collectedColumn, r.wrapper.time)
	for _, f := range r.fields.all {
		if f.flagged {
			for _, name := range f.choices[0].names {
				put(name, name)
			}
		}
	}
}
