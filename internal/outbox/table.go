package outbox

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

// Schema returns SQL that creates the table, its indexes and its trigger. It can be run again.
func (t Table) Schema() string {
	index := func(suffix string) string { return pgx.Identifier{t.name() + suffix}.Sanitize() }
	function := slices.Clone(t.parts)
	function[len(function)-1] += "_notify"
	return strings.NewReplacer(
		"{table}", t.String(), "{notify}", function.Sanitize(), "{channel}", channel,
		"{new}", index("_new"), "{retry}", index("_retry"), "{retry_key}", index("_retry_key"), "{batch}", index("_batch"),
	).Replace(schema)
}
