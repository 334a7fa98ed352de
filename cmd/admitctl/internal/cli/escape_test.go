package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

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
