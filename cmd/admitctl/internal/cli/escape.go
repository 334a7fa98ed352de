package cli

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Escape makes a value safe to print on one line of a terminal. Control characters,
// invisible formatting such as bidi overrides, and invalid UTF-8 become Go escapes.
func Escape(s string) string { return escapeExcept(s, "") }

// ShellWord quotes a name, if a shell would not pass it to a command unchanged.
func ShellWord(name string) string {
	special := func(r rune) bool {
		return r <= unicode.MaxASCII && !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._:/-@+", r)
	}
	if !strings.ContainsFunc(name, special) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// TextWriter applies Escape to what is written to w, but keeps newlines and tabs. Values that can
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

// JSONWriter escapes invisible characters in the JSON written to w. The result decodes to the same
// values. Each write must end at a character boundary.
func JSONWriter(w io.Writer) io.Writer { return jsonWriter{w} }

type jsonWriter struct{ w io.Writer }

func (j jsonWriter) Write(p []byte) (int, error) {
	if _, err := j.w.Write(escapeHidden(p, OutputJSON)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// hidden reports whether r is an invisible character that JSON encoders may leave unescaped.
func hidden(r rune) bool { return r > '~' && !unicode.IsGraphic(r) }

// escapeHidden replaces the invisible characters in JSON or YAML with Unicode escapes. They must
// all be inside double-quoted strings.
func escapeHidden(data []byte, format string) []byte {
	out := make([]byte, 0, len(data))
	for _, r := range string(data) {
		switch {
		case !hidden(r):
			out = utf8.AppendRune(out, r)
		case utf16.RuneLen(r) == 1:
			out = fmt.Appendf(out, `\u%04x`, r)
		case format == OutputYAML: // YAML has no surrogate pairs
			out = fmt.Appendf(out, `\U%08x`, r)
		default:
			high, low := utf16.EncodeRune(r)
			out = fmt.Appendf(out, `\u%04x\u%04x`, high, low)
		}
	}
	return out
}
