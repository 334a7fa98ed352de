package due

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func parseFile(text string) *entryFile {
	f := newEntryFile("f", &admitv1.EntrySpec{Tenant: "t"}, bulk.Format{IgnoredColumns: []string{"notes"}})
	if err := f.Read(strings.NewReader(text)); err != nil {
		f.Fail(0, err)
	}
	return f
}

func TestFileSpellings(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff" + `{"key":"k","due_in":"7d"}`:                         `"key":"k","due_in":"604800s"`,
		`{"key":12345678901234567890,"route":null,"costs":{"in":"2"}}`: `"key":"12345678901234567890","costs":{"in":2}`,
		`{"key":"k","dueAt":"2030-01-31 12:00:00Z","dedupe":true}`:     `"key":"k","due_at":"2030-01-31T12:00:00Z","dedupe":true`,
		"key\n007":                `"key":"007"`,
		"key,due in\rk,1:30:00\r": `"key":"k","due_in":"5400s"`,
		"sep=;\r\nMay; 1\r\n;\r\n KEY ;Max-Attempts;\r\n;;\r\nk;03;\r\n": `"key":"k","max_attempts":3`,
		"key\tgroup\troute\nk\t\ta|b\nkey\tgroup\troute\n":               `"key":"k","route":"a|b"`,
		"key|rerun|Notes\nk|TRUE|\"a\nb\xe9\"\n":                         `"key":"k","rerun":true`,
		"key, costs\nk, \"in=1, out=2\"\n":                               `"key":"k","costs":{"in":1,"out":2}`,
		"\xff\xfek\x00e\x00y\x00\n\x00\xfc\x00":                          `"key":"ü"`,
	} {
		var spec admitv1.EntrySpec
		if err := protojson.Unmarshal([]byte(`{"tenant":"t",`+want+`}`), &spec); err != nil {
			t.Fatal(err)
		}
		f := parseFile(text)
		var got []namedEntry
		var err error
		for got, err = range f.batches(2) {
			break
		}
		if err != nil || len(f.Problems) > 0 || len(got) != 1 || !proto.Equal(got[0].spec, &spec) {
			t.Errorf("%q: got %v, %q, %v; want %s", text, got, f.Problems, err, want)
		}
	}
}

func TestJSONLinesAreStreamedInAnyEncoding(t *testing.T) {
	text := []byte{0xff, 0xfe}
	for _, ascii := range []byte(strings.Repeat("{\"key\":\"k\"}\r", 100)) {
		text = append(text, ascii, 0)
	}
	f := newEntryFile("f", &admitv1.EntrySpec{Tenant: "t"}, bulk.Format{})
	defer f.Close()
	f.HeldBytes = 500
	if err := f.Read(strings.NewReader(string(text))); err != nil || f.Len() != 100 {
		t.Errorf("got %d jobs, %v and %q, want 100 jobs", f.Len(), err, f.Problems)
	}
}

func TestFileProblems(t *testing.T) {
	for text, want := range map[string]string{
		`[{"key":"k"}]`:                          "f:1: expected one JSON object per line, got an array",
		`{"key":"k"} x`:                          "f:1: expected one JSON object per line: column 13: ",
		`{"key":1.5}`:                            "f:1: key: expected a string or a whole number, got 1.5",
		`{"key":1,"key":2}`:                      "f:1: key: appears twice",
		`{"key":1,"due_in":600}`:                 `f:1: due_in: expected a duration such as 30s or 1h30m, got "600"`,
		"PK\x03\x04":                             "f:1: this is a workbook",
		"a,k\n":                                  "f:1: expected JSON Lines",
		"title\nkey,due\n":                       `f:2: unknown column "due"`,
		"key,Key\n":                              `f:1: column "Key" appears twice`,
		"title\nkey\n\nk,x\n":                    `f:4: cell 2, "x", has no column name`,
		"key\nk\n\"k\n":                          "f:3: extraneous or missing",
		"key\n" + strings.Repeat("\"\n\",", 1e5): "f:2: the row exceeds the limit",
		"key\n1.23457E+11\n":                     `f:2: key: "1.23457E+11" is a number that a spreadsheet has rounded`,
		"key\nm\xfcller\n":                       `f:2: key: "m\xfcller" is not UTF-8`,
		"\xff\xfek\x00e\x00y\x00,\x00k\x00e\x00y\x00s\x00\n\x00k\x00,\x00u\x00=\x00\x00\xd8": "f:2: keys: \"u=\ufffd\" is not UTF-8",

		"{\"key\":\"k\"}\r{\"key\":1,\"keys\":{\"u\":\"\xe9\"}}": "f:2: the text has invalid bytes",

		"key;cost\nk;10.000\n":                 `f:2: cost: "10.000" is ambiguous`,
		"key,max_attempts\nk,4294967297\n":     "f:2: max_attempts: expected a whole number that fits",
		"key,due_in,due_at\nk,1s,2030-01-01\n": "f:2: due_at: cannot be combined with due_in",
	} {
		if f := parseFile(text); len(f.Problems) != 1 || !strings.HasPrefix(f.Problems[0], want) {
			t.Errorf("%.50q: got %q, want %q", text, f.Problems, want)
		}
	}
	if f := parseFile(strings.Repeat("{\n", 1000)); len(f.Problems) != input.MaxErrors {
		t.Errorf("got %d problems, want %d", len(f.Problems), input.MaxErrors)
	}
}

func TestTimeSpellings(t *testing.T) {
	const berlin = "Europe/Berlin"
	for _, tc := range []struct{ text, zone, order, want string }{
		{"2030-01-31 12:00:00.5 +0130", berlin, "", "2030-01-31T10:30:00.5Z"},
		{"2030/1/31 9:05-05", "", "", "2030-01-31T14:05:00Z"},
		{"31.01.2030 12:00", berlin, "", "2030-01-31T11:00:00Z"},
		{"1/31/2030 12:30 am UTC", "", "", "2030-01-31T00:30:00Z"},
		{"Thursday, January 31, 2030 1:30\u202fPM", "utc", "", "2030-01-31T13:30:00Z"},
		{"01-Jul-2030", berlin, "mdy", "2030-06-30T22:00:00Z"},
		{"01/02/2030", "UTC", "DMY", "2030-02-01T00:00:00Z"},
		{"1/2/70", "UTC", "mdy", "2070-01-02T00:00:00Z"},
		{"2030-03-31 03:00", berlin, "", "2030-03-31T01:00:00Z"},
		{"01/02/2030", "UTC", "", "pass --date-order"},
		{"30-01-31", "UTC", "", "two digits"},
		{"31/01/2030", "UTC", "mdy", "valid date in --date-order mdy"},
		{"2030-01-31 12:00", "", "", "pass --time-zone"},
		{"2030-03-31 02:30", berlin, "", "clock change"},
		{"2030-10-27 02:30", berlin, "", "clock change"},
		{"2030-02-30", "UTC", "", "expected a time"},
		{"2030-01-31 12:00 CST", "UTC", "", "expected a time"},
		{"47514.5", "UTC", "", "expected a time"},
	} {
		f, err := cli.TimeFormat(tc.zone, tc.order)
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := f.Parse(tc.text)
		got := parsed.UTC().Format(time.RFC3339Nano)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
