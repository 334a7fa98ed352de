package input

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestSyntaxErrorsHaveTheMistakesPosition(t *testing.T) {
	const head = "# comment\npools:\n- name: a\n"
	for text, want := range map[string]string{
		"\n\n\tb: 1\n":             "6:1: not valid YAML: found a tab character",
		"  b:\n\t- c\n":            "5:1: not valid YAML: found character that cannot start any token: '\\t'",
		"  b:\n    c: 1\n   d: 1":  "6:4: not valid YAML: did not find expected key",
		"   b: 1\n":                "4:5: not valid YAML: mapping values are not allowed",
		"  b: \"x\n  c: 1\n":       "4:6: not valid YAML: found unexpected end of stream while scanning a quoted scalar that starts here",
		"  b: [1, 2\n  c: 1\n":     "4:6: not valid YAML: did not find expected ',' or ']' on line 5",
		"  b: {c: 1\n- name: d\n":  "4:6: not valid YAML: did not find expected ',' or '}' on line 5",
		"  b:\u00a01\n\n  c: 1\n":  "4:3: not valid YAML: could not find expected ':'",
		"  b:\u00a01":              "4:5: not valid YAML: expected a space after the colon",
		"  b: @team\n":             "4:6: not valid YAML: found character that cannot start any token: '@'",
		"  b: *c\n":                "4:6: not valid YAML: unknown anchor",
		"  b: é\x01\n":             "4:7: not valid YAML: control characters",
		"  b: caf\xe9\n  c: 123\n": "4:10: not valid YAML: invalid trailing UTF-8 octet",

		strings.Repeat("# comment\n", 1000) + "  b: \xff\n": "1004:6: not valid YAML: invalid leading UTF-8 octet",
	} {
		for _, end := range []string{"\n", "\r"} {
			_, err := Document([]byte(strings.ReplaceAll(head+text, "\n", end)))
			e, ok := errors.AsType[*SyntaxError](err)
			if !ok || !strings.HasPrefix(fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Message), want) {
				t.Errorf("%.40q with the line end %q: got %#v, want %s", text, end, err, want)
			}
		}
	}
}

func TestTheEndOfAFileIsOnItsLastLine(t *testing.T) {
	for text, want := range map[string]string{
		"pools: [":          "1:9: not valid YAML: did not find expected node content",
		"pools: {é: ":       "1:12: not valid YAML: did not find expected node content",
		"pools: [a, # more": "1:18: not valid YAML: did not find expected node content",
		"a: 1\npools: [":    "2:9: not valid YAML: did not find expected node content",
		"a: 1\u2028b: [":    "2:5: not valid YAML: did not find expected node content",
		"%YAML 1.1":         "1:10: not valid YAML: did not find expected <document start>",
		"pools: [a":         "1:8: not valid YAML: did not find expected ',' or ']' while parsing a flow sequence that starts here",
		"pools: {a: 1":      "1:8: not valid YAML: did not find expected ',' or '}' while parsing a flow mapping that starts here",
		"pools: 'a":         "1:8: not valid YAML: found unexpected end of stream while scanning a quoted scalar that starts here",
		"a: 1\npools":       "2:1: not valid YAML: could not find expected ':' while scanning a simple key that starts here",
		"? <<":              "1:5: expected a mapping to merge, such as <<: *defaults", // a missing value
	} {
		for _, lineBreak := range []string{"\n", "\r\n", "\r"} {
			for finalBreaks := range 3 {
				file := strings.ReplaceAll(text+strings.Repeat("\n", finalBreaks), "\n", lineBreak)
				_, err := Document([]byte(file))
				e, ok := errors.AsType[*SyntaxError](err)
				if !ok || fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Message) != want {
					t.Errorf("%q: got %#v, want %s", file, err, want)
				}
			}
		}
	}
}
