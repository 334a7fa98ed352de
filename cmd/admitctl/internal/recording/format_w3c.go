package recording

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// errDirective marks a line that is skipped without a note, such as a #Fields line.
var errDirective = errors.New("the line is a directive")

// w3cNames give the W3C's fields the names that they have in other access logs.
var w3cNames = map[string]string{
	"c-ip": "client", "cs-method": "method", "cs-uri-stem": "path", "sc-status": "status", "cs-username": "user", "cs(User-Agent)": "user_agent",
}

// w3cLog splits the W3C extended log format, which CloudFront and IIS write. The last #Fields line names the
// columns. Times are in UTC, and mark a request's end.
type w3cLog struct{ names []string }

// detectW3C returns the format of a file that starts with W3C directives, or nil. IIS writes time-taken in
// milliseconds, and other servers in seconds.
func detectW3C(lines []string) *format {
	name, elapsed := "W3C log", "duration_s=time-taken"
	for _, line := range lines {
		if fromIIS.MatchString(line) {
			name, elapsed = "IIS log", "duration_ms=time-taken"
		}
		switch {
		case strings.HasPrefix(line, "#Fields:"):
			return &format{
				name: name, split: new(w3cLog).split, elapsed: elapsed, timesKnown: true, wholeSeconds: true, clients: []string{"client"},
				defaults: []string{"time=" + w3cTime, "tenant=client", elapsed},
			}
		case line != "" && !strings.HasPrefix(line, "#"):
			return nil
		}
	}
	return nil
}

// fromIIS matches IIS's name, or one of its default fields that CloudFront lacks.
var fromIIS = regexp.MustCompile(`^#Software: Microsoft|^#Fields:.* (s-ip|s-port|sc-win32-status)\b`)

// listSpaces undoes how IIS and CloudFront escape the spaces in a list of addresses.
var listSpaces = strings.NewReplacer(",+", ",", ",%20", ",", `,\x20`, ",")

const w3cTime = "date and time"

func (l *w3cLog) split(t *table, line string) error {
	if fields, found := strings.CutPrefix(line, "#Fields:"); found {
		l.names = strings.Fields(fields)
		for i, name := range l.names {
			if common := w3cNames[name]; common != "" {
				l.names[i] = common
			}
		}
	}
	if strings.HasPrefix(line, "#") {
		return errDirective
	}
	values := strings.Split(line, "\t")
	if len(values) == 1 {
		values = strings.Fields(line)
	}
	if len(values) != len(l.names) {
		return fmt.Errorf("expected the %d fields that #Fields names, got %d; the line may be cut off", len(l.names), len(values))
	}
	for i, name := range l.names {
		if t.column(name).mayForward {
			values[i] = listSpaces.Replace(values[i])
		}
		t.put(name, values[i])
	}
	t.put(w3cTime, t.get("date")+"T"+t.get("time")+"Z")
	return nil
}
