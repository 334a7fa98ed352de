package recording

import (
	"cmp"
	"strings"
	"unicode"
)

// A table remembers at most maxColumns column names, of at most maxColumnName bytes. Columns that a field needs are
// added first, so they are still read once the table is full.
const maxColumns, maxColumnName = 10_000, 256

// table holds the current row of a file by column. A log has no header, so any row can add a column.
type table struct {
	byName, byFolded map[string]*column
	// seen are the file's columns in order, and present those of the current row.
	seen, present []*column
	// doubt, unless empty, is a warning about the current row from the format's split function.
	doubt string
}

type column struct {
	name, value string
	// list is set only for a client address column. It keeps the original text, with all addresses and any port, while
	// value has only the last address.
	list string
	// wanted is true if a field may read this column. parent is true if the column is a JSON object that contains a
	// needed column.
	wanted, parent      bool
	seen, present, used bool
	// mayForward means that its name suggests X-Forwarded-For.
	mayForward bool
}

func (c *column) whole() string { return cmp.Or(c.list, c.value) }

func newTable() *table { return &table{byName: map[string]*column{}, byFolded: map[string]*column{}} }

// fold gives "Duration (ms)" and "duration_ms" the same name.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("_-()@\ufeff", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

func (t *table) column(name string) *column {
	if c := t.byName[name]; c != nil {
		return c
	}
	own := strings.Clone(name)
	folded := fold(own)
	c := t.byFolded[folded]
	if c == nil {
		c = &column{name: own, mayForward: forwardColumn.MatchString(folded)}
	}
	if len(t.byName) < maxColumns && len(own) <= maxColumnName {
		t.byName[own], t.byFolded[folded] = c, c
	}
	return c
}

func (t *table) want(name string) *column {
	c := t.enter(name)
	c.wanted = true
	return c
}

// enter returns a column, and marks its enclosing JSON objects so that putObject descends into them.
func (t *table) enter(name string) *column {
	for i, r := range name {
		if r == '.' {
			t.column(name[:i]).parent = true
		}
	}
	return t.column(name)
}

// put sets a cell of the current row. Logs write a missing value as "-".
func (t *table) put(name, value string) {
	c := t.nextColumn(name)
	if !c.seen && (c.wanted || (len(t.seen) < maxColumns && len(name) <= maxColumnName)) {
		c.seen, c.name = true, strings.Clone(name)
		t.seen = append(t.seen, c)
	}
	c.present, c.value = true, strings.TrimSpace(value)
	if c.value == "-" {
		c.value = ""
	}
	t.present = append(t.present, c)
}

// nextColumn is column for the row's next cell. It first tries the column that an earlier row had in that place, which
// clearRow leaves behind the end of present.
func (t *table) nextColumn(name string) *column {
	if earlier := t.present[len(t.present):cap(t.present)]; len(earlier) > 0 && earlier[0] != nil && earlier[0].name == name {
		return earlier[0]
	}
	return t.column(name)
}

func (t *table) get(name string) string {
	c := t.column(name)
	c.used = true
	return c.value
}

func (t *table) clearRow() {
	for _, c := range t.present {
		c.present, c.value, c.list = false, "", ""
	}
	t.present, t.doubt = t.present[:0], ""
}

// forgetAfter keeps only the first n columns in seen.
func (t *table) forgetAfter(n int) {
	for _, c := range t.seen[n:] {
		c.seen = false
	}
	t.seen = t.seen[:n]
}
