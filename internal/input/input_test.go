package input

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// check compares each result, or the start of its error, with the wanted text.
func check[T any](t *testing.T, parse func(string) (T, error), cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		v, err := parse(text)
		if err == nil && fmt.Sprint(v) != want || err != nil && !strings.HasPrefix("error: "+err.Error(), want) {
			t.Errorf("%q: got %v, %v, want %s", text, v, err, want)
		}
	}
}

func TestScalars(t *testing.T) {
	check(t, Int, map[string]string{
		"0": "0", "-5": "-5", "10_000": "10000", "1e4": "10000", "10.0": "10", "0x10": "16", "007": "7", "09": "9",
		"9223372036854775807": "9223372036854775807", "9223372036854775808": "error: expected a whole number that fits",
		"10.000": `error: "." can separate`, "1,000,000": `error: "," can separate`,
		"010": "error: a leading zero can mean octal; write 10 or 8",
		"1.5": "error: expected", "10K": "error: expected", "": "error: expected", "4/2": "error: expected", "1e999999999": "error: expected",
	})
	check(t, Duration, map[string]string{
		"0": "0s", "90s": "1m30s", "7d": "168h0m0s", "1w1d1h": "193h0m0s", "1.5d": "36h0m0s", "-1d": "-24h0m0s",
		"7": "error: expected", "d": "error: expected", "1M": "error: expected", "1day": "error: expected", "99999w": "error: expected",
	})
	check(t, Bool, map[string]string{"tRUE": "true", "Off": "false", "": "error: expected"})
	check(t, func(s string) (string, error) { return Enum(s, "A_B", "C") },
		map[string]string{"a-b": "A_B", "d": "error: expected one of A_B, C"})
}

func TestRead(t *testing.T) {
	check(t, func(s string) (string, error) {
		data, err := ReadArg("-", strings.NewReader(s), 6)
		return string(data), err
	}, map[string]string{
		"\ufeffabc": "abc", "\xff\xfea\x00b\x00": "ab", "\xfe\xff\x00a": "a", "\xfe\xff\xd8\x00": "\ufffd",
		"1234567": "error: stdin: expected at most 6 bytes",
	})
	t.Setenv("HOME", "/home/ann")
	check(t, Path, map[string]string{"~": "/home/ann", "~/a": "/home/ann/a", "~a": "~a", "a/~": "a/~"})
}

func TestFlags(t *testing.T) {
	check(t, func(arg string) (string, error) {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		d, n, b, m := flags.Duration("d", 0, ""), flags.Int32("n", 0, ""), flags.Bool("b", false, ""), flags.StringToInt64("m", nil, "")
		Flags(flags)
		if usage := flags.FlagUsages(); strings.Contains(usage, "default 0") || strings.Contains(usage, "default false") {
			t.Errorf("help shows a zero default:\n%s", usage)
		}
		err := flags.Parse([]string{arg})
		return fmt.Sprint(*d, *n, *b, *m), err
	}, map[string]string{
		"--d=1d": "24h0m0s 0 false map[]", "--n=1_000": "0s 1000 false map[]", "--b": "0s 0 true map[]", "--b=YES": "0s 0 true map[]",
		"--m=a=1e3,b=010": "0s 0 false map[a:1000 b:10]", "--n=010": "error: invalid argument", "--n=1e10": "error: invalid argument",
	})
}
