package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestEscape(t *testing.T) {
	for in, want := range map[string]string{
		"\x1b]0;title\a":     `\x1b]0;title\a`,
		"a\r\n\tb\x7f":       `a\r\n\tb\x7f`,
		"\u009b2J\x9b":       `\u009b2J\x9b`,
		"\u202e\u2066\u2028": `\u202e\u2066\u2028`,
		`हिन्दी 株式会社 it's a\b`: `हिन्दी 株式会社 it's a\b`,
	} {
		if got := Escape(in); got != want {
			t.Errorf("Escape(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestTextOutputIsEscaped(t *testing.T) {
	const value, want = "x\x1b[2J\u202e", `x\x1b[2J\u202e`
	for name, write := range map[string]func(*App){
		"Print": func(a *App) { _ = a.Print(&admitv1.Permit{}, func(w io.Writer) { fmt.Fprintln(w, value) }) },
		"Say":   func(a *App) { a.Say("%s", value) },
		"Table": func(a *App) { Table(a.Stdout, "A", func(row func(...any)) { row(value) }) },
		"error": func(a *App) { fmt.Fprintln(a.Stderr, ErrorText(nil, errors.New(value), "")) },
	} {
		var out strings.Builder
		write(&App{Stdout: &out, Stderr: &out, Output: OutputText})
		if !strings.HasSuffix(out.String(), want+"\n") {
			t.Errorf("%s wrote %q", name, out.String())
		}
	}
}

func TestJSONAndYAMLEscapeHiddenCharacters(t *testing.T) {
	for format, decode := range map[string]func([]byte, any) error{OutputJSON: json.Unmarshal, OutputYAML: yaml.Unmarshal} {
		for _, char := range []string{"\x1b", "\x7f", "\u0085", "\u009b", "\u2028", "\u202e", "\ufeff", "\uffff", "\U000e0041"} {
			for _, value := range []string{char, "é\\" + char + " '\nb"} {
				var out strings.Builder
				err := (&App{Stdout: &out, Output: format}).Print(&admitv1.AcquireRequest{WorkerId: value}, nil)
				var got map[string]string
				if err = errors.Join(err, decode([]byte(out.String()), &got)); err != nil || got["worker_id"] != value || strings.Contains(out.String(), char) {
					t.Errorf("%s of %q is %q: %v", format, value, out.String(), err)
				}
			}
		}
	}
}

func TestYAMLKeepsALongStringOnOneLine(t *testing.T) {
	long := strings.Repeat("word ", 40) + "end"
	var out strings.Builder
	err := WriteYAML(&out, map[string][]string{"a": {long}}, 2)
	if want := "a:\n  - " + long + "\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v, want %q", &out, err, want)
	}
}
