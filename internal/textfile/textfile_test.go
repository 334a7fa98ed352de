package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestEncodings(t *testing.T) {
	for data, want := range map[string]string{
		"":                         "",
		"a":                        "a",
		"\ufeff":                   "",
		"\ufeffa\r\nb":             "a\r\nb",
		"\ufeffcaf\xe9":            "caf\xe9",
		"\xff\xfea\x00\xfc\x00":    "aü",
		"\xfe\xff\xd8\x3d\xde\x00": "😀",
		"\xfe\xff\x00a\xd8\x00":    "a\ufffd",
		"\xff\xfea\x00b":           "a\ufffd",
	} {
		if got := Decode([]byte(data)); string(got) != want {
			t.Errorf("Decode(%q) = %q, want %q", data, got, want)
		}
		checkLines(t, iotest.OneByteReader(strings.NewReader(data)), want)
	}
}

func TestCRIsALineEndOnlyWithoutLF(t *testing.T) {
	for data, want := range map[string]string{
		"a\rcaf\xe9\r":                   "a\ncaf\xe9\n",
		"\xff\xfea\x00\r\x00b\x00":       "a\nb",
		"a\rb\nc\r\n":                    "a\rb\nc\r\n",
		strings.Repeat("a\r", HeadBytes): strings.Repeat("a\n", HeadBytes),
	} {
		checkLines(t, strings.NewReader(data), want)
	}
}

func checkLines(t *testing.T, r io.Reader, want string) {
	t.Helper()
	text, head, err := Lines(r)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(text)
	if err != nil || string(got) != want || string(head) != want[:min(len(want), HeadBytes)] {
		t.Errorf("got %.40q with the head %.40q and %v, want %.40q", got, head, err, want)
	}
}
