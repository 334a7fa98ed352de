package cli

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape makes a value safe to print on one line of a terminal. Control characters,
// invisible formatting such as bidi overrides, and invalid UTF-8 become Go escapes.
func Escape(s string) string { return escapeExcept(s, "") }

// TextWriter escapes everything written to w except newlines and tabs. Values that can
// contain those also need Escape, which Table applies to its cells.
func TextWriter(w io.Writer) io.Writer { return textWriter{w} }

type textWriter struct{ w io.Writer }

func (t textWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(t.w, escapeExcept(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

func escapeExcept(s, keep string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case unicode.IsGraphic(r) || strings.ContainsRune(keep, r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
		s = s[size:]
	}
	return b.String()
}
