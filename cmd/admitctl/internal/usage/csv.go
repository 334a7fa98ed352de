package usage

import (
	"encoding/csv"
	"io"
	"regexp"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The web UI's csv.js has the same two patterns.
var (
	// converted matches what a spreadsheet would turn into a number, a date or a boolean.
	converted = regexp.MustCompile(`(?i)^([-+\d.,:/%$() ]|e[-+]?\d|\d[ap]m|\dt\d|true|false|jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|` +
		`aug(ust)?|sep(t|tember)?|oct(ober)?|(nov|dec)(ember)?)+$`)
	// formula also matches after a semicolon, which separates cells in many locales.
	formula = regexp.MustCompile(`(^|;)([\s"]*[-+=@'])`)
)

// asText puts an apostrophe before what a spreadsheet would not read as text.
func asText(name string) string {
	if name = cli.Escape(name); converted.MatchString(name) {
		return "'" + name
	}
	return formula.ReplaceAllString(name, "$1'$2")
}

func writeCSV(w io.Writer, by []string, rows []*admitv1.UsageRow) error {
	out, columns := csv.NewWriter(w), columnsOf(rows)
	write := func(group func(string) string, figure func(column) string) {
		var record []string
		for _, name := range by {
			record = append(record, group(name))
		}
		for _, c := range columns {
			record = append(record, figure(c))
		}
		_ = out.Write(record) // out.Error reports it
	}
	write(asText, func(c column) string { return asText(c.name) })
	for _, r := range rows {
		write(func(name string) string {
			if name == "day" || name == "month" {
				return r.GetGroup()[name]
			}
			return asText(r.GetGroup()[name])
		}, func(c column) string { return c.text(r) })
	}
	out.Flush()
	return out.Error()
}
