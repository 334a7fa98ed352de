package recording

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// maxPattern limits the length of --pattern. Matching takes time proportional to the lengths of both the input and the
// pattern.
const maxPattern = 2000

var errNoMatch = errors.New("the line does not match --pattern")

// patternFormat returns the format whose columns are the named groups of a regular expression.
func patternFormat(text string) (*format, error) {
	if len(text) > maxPattern {
		return nil, fmt.Errorf("expected at most %d bytes, got %d", maxPattern, len(text))
	}
	pattern, err := regexp.Compile(text)
	if err != nil {
		return nil, err
	}
	names := pattern.SubexpNames()
	if !slices.ContainsFunc(names, func(name string) bool { return name != "" }) {
		return nil, errors.New(`expected named groups, as in (?P<time>\S+) (?P<tenant>\S+)`)
	}
	split := func(t *table, line string) error {
		values := pattern.FindStringSubmatch(line)
		if values == nil {
			return errNoMatch
		}
		for i, name := range names {
			if name != "" && t.column(name).value == "" { // alternatives can repeat a name
				t.put(name, values[i])
			}
		}
		return nil
	}
	return &format{
		name: "text that matches --pattern", split: split, clients: []string{"client"},
		defaults: slices.Concat(plainDefaults, []string{"tenant=client"}),
	}, nil
}
