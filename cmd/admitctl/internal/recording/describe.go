package recording

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// note is a remark about a file, with the number of lines that it applies to and the
// first such line.
type note struct {
	text         string
	lines, first int
	// doubt is true if the note may make the result wrong, so the replay's report shows
	// it too.
	doubt bool
}

func (n note) String() string {
	return fmt.Sprintf("%s: %s (first at line %d)", n.text, count(n.lines, "line"), n.first)
}

func (r *fileReader) summary() File {
	return File{
		Name: r.name, Description: r.describe(), Doubts: r.doubts(),
		WholeSeconds: r.requests > 0 && !r.clock.fraction, MayLogEnds: r.mayLogEnds(), Span: time.Duration(r.last - r.first),
	}
}

// note counts the current line under the note with this text, and creates the note if
// needed. A linear search is enough, because each field has only a few fixed texts.
func (r *fileReader) note(text string) *note {
	for i := range r.notes {
		if r.notes[i].text == text {
			r.notes[i].lines++
			return &r.notes[i]
		}
	}
	r.notes = append(r.notes, note{text: text, lines: 1, first: r.line})
	return &r.notes[len(r.notes)-1]
}

// doubt is note for something that may make the replay's result wrong.
func (r *fileReader) doubt(text string) { r.note(text).doubt = true }

func (r *fileReader) noteOtherLine(line string) {
	r.note("left out, not requests")
	if dropsLines.MatchString(line) {
		r.doubt("requests may be missing, since the logger reports dropped log lines")
	}
}

func (r *fileReader) describe() []string {
	if r.line == 0 {
		return []string{"empty"}
	}
	name := r.format.name
	if r.wrapper != nil {
		name += " in the JSON field " + r.wrapper.line
	}
	lines := []string{name + ", " + count(r.requests, "request")}
	if r.requests > 0 {
		lines = append(lines, r.describeFields()...)
	}
	for _, n := range r.notes {
		lines = append(lines, n.String())
	}
	for _, problem := range r.problems[:min(len(r.problems), 5)] {
		lines = append(lines, problem.Error())
	}
	return lines
}

func (r *fileReader) describeFields() (lines []string) {
	fs := r.fields
	for _, f := range fs.all {
		text := f.origin()
		switch {
		case f == fs.time && fs.elapsed != nil:
			text += ", which is a request's end, minus " + fs.elapsed.choices[0].names[0]
		case f == fs.time && r.logsEnd() && fs.duration.used():
			text += ", which is a request's end, minus its duration"
		case f == fs.duration && len(fs.entries) > 0:
			text = "not used, since a gateway's request takes no slot"
		case f == fs.tenant && text == "":
			text = r.ownTenant() + ", from the file's name; --column tenant=COLUMN reads it from the rows"
		case f == fs.tenant && f.empty > 0:
			text += fmt.Sprintf("; %q for %s without one", anonymous, count(f.empty, "row"))
		case f == fs.estimates[0] && text == "" && !fs.actuals[0].used():
			text = "1 for each request"
		case f == fs.duration && text == "":
			text = "none, so the requests are rate checks and take no slot"
		case text == "":
			continue
		case f != fs.time && f.empty > 0:
			text += "; missing in " + count(f.empty, "row")
		}
		lines = append(lines, f.name+": "+text)
	}
	if unused := slices.DeleteFunc(slices.Clone(r.table.seen), func(c *column) bool { return c.used || c.name == "" || c.name == collectedColumn }); len(unused) > 0 {
		lines = append(lines, "unused columns: "+listColumns(unused, ", ", 12))
	}
	if !r.clock.fraction {
		lines = append(lines, "times have only whole seconds, so each second's requests arrive at once")
	}
	return lines
}

// origin describes where the field's values came from, or returns "" if the field was
// never read.
func (f *field) origin() string {
	var all []string
	for _, c := range f.choices {
		text := "from " + listColumns(c.columns, " + ", len(c.columns))
		if c.value != "" {
			text = "set to " + c.value
		}
		if c.address != nil {
			text += ", the client's address"
		} else if c.unit.name != "" {
			text += ", in " + c.unit.name
		} else if c.isMoney() {
			text += ", in millionths"
		}
		if c.used {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", or ")
}

// listColumns joins the names of up to most columns. It quotes a name that is long or
// has unprintable characters.
func listColumns(columns []*column, separator string, most int) string {
	var names []string
	for i, c := range columns {
		if i == most {
			return fmt.Sprintf("%s and %d more", strings.Join(names, separator), len(columns)-most)
		}
		names = append(names, c.name)
		if len(c.name) > 64 || !utf8.ValidString(c.name) || strings.ContainsFunc(c.name, func(r rune) bool { return !unicode.IsPrint(r) }) {
			names[i] = fmt.Sprintf("%.64q", c.name)
		}
	}
	return strings.Join(names, separator)
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
