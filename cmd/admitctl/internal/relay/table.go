package relay

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
)

const (
	// DefaultTable is the table's name unless the user chooses one.
	DefaultTable = "admit_outbox"
	// channel is shared by all outbox tables. The payload is the table's name.
	channel = "admit_outbox"
	// maxName leaves room for suffixes within PostgreSQL's 63 bytes.
	maxName = 48
)

//go:embed schema.sql
var schema string

// Table is the name of an outbox table, with or without its schema.
type Table struct{ parts pgx.Identifier }

// ParseTable reads NAME or SCHEMA.NAME. Both parts are case-sensitive and need no quotes.
func ParseTable(name string) (Table, error) {
	parts := strings.Split(name, ".")
	invalid := func(part string) bool {
		return part == "" || len(part) > maxName || !utf8.ValidString(part) ||
			strings.ContainsFunc(part, func(r rune) bool { return !unicode.IsPrint(r) })
	}
	if len(parts) > 2 || slices.ContainsFunc(parts, invalid) {
		return Table{}, fmt.Errorf("%q is not a table name; use NAME or SCHEMA.NAME, each 1 to %d bytes of printable text", name, maxName)
	}
	return Table{parts}, nil
}

// String returns the quoted name.
func (t Table) String() string { return t.parts.Sanitize() }

func (t Table) name() string { return t.parts[len(t.parts)-1] }

// optionalColumns are the names and types of the columns that older tables lack.
var optionalColumns = [][2]string{{"lock_key", "text"}, {"keys", "jsonb"}, {"ordered", "boolean"}, {"max_hold", "interval"}, {"catch_up", "text"}}

// source returns a FROM item for a table with these columns, in which missing optional ones are NULL.
// If one is added later, its name becomes ambiguous. The read then fails instead of dropping
// its values, and the relay's next session finds the column.
func (t Table) source(columns []string) string {
	list := "*"
	for _, c := range optionalColumns {
		if !slices.Contains(columns, c[0]) {
			list += fmt.Sprintf(", NULL::%s AS %s", c[1], c[0])
		}
	}
	return fmt.Sprintf("(SELECT %s FROM %s)", list, t)
}

// Schema returns SQL that creates the table, its indexes and its trigger. Running it again adds what is missing.
func (t Table) Schema() string {
	index := func(suffix string) string { return pgx.Identifier{t.name() + suffix}.Sanitize() }
	function := slices.Clone(t.parts)
	function[len(function)-1] += "_notify"
	return strings.NewReplacer(
		"{table}", t.String(), "{notify}", function.Sanitize(), "{channel}", channel,
		"{new}", index("_new"), "{retry}", index("_retry"), "{retry_key}", index("_retry_key"),
		"{retry_lock}", index("_retry_lock"), "{error_lock}", index("_error_lock"), "{batch}", index("_batch"),
	).Replace(schema)
}
