package recording

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
)

const noon = "2030-01-31T12:00:00Z" // 1896091200

// options takes flags such as "tenant=user set:cost=2 utc".
func options(text, flags string) Options {
	o := Options{Stdin: strings.NewReader(text), Pool: "llm", Time: input.TimeFormat{Flags: true}}
	for _, flag := range strings.Fields(flags) {
		switch kind, value, _ := strings.Cut(flag, ":"); kind {
		case "set":
			o.Set = append(o.Set, value)
		case "meter":
			o.Meters = append(o.Meters, value)
		case "key":
			o.Keys = append(o.Keys, value)
		case "pattern":
			o.Pattern = value
		case "descriptors":
			o.Descriptors = value
		case "is":
			o.TimeIs = value
		case "skip":
			o.SkipBadRows = true
		case "utc":
			o.Time.Zone = time.UTC
		case "dmy":
			o.Time.DateOrder = kind
		default:
			o.Columns = append(o.Columns, flag)
		}
	}
	return o
}

var stdin = []string{"-"}

// show prints each request's time since noon, its tenant, and what else it has.
func show(t *Traffic) string {
	var all []string
	for i := range t.Len() {
		r := t.Request(i)
		s := fmt.Sprint(t.Start.Add(r.At).Sub(time.Unix(1896091200, 0)), " ", t.Sources[r.Source].Tenant)
		add := func(name string, value, absent any) {
			if value != absent {
				s += strings.TrimSuffix(fmt.Sprint(" ", name, ":", value), ",")
			}
		}
		add("category", t.Sources[r.Source].Category, "")
		add("cost", r.Cost, int64(1))
		add("actual", r.ActualCost, int64(admission.Absent))
		add("costs", string(r.Costs), "")
		add("actuals", string(r.ActualCosts), "")
		add("keys", string(r.Keys), "")
		add("for", r.Duration, time.Duration(admission.Absent))
		add("descriptors", fmt.Sprint(r.Descriptors), "[]")
		all = append(all, s)
	}
	return strings.Join(all, "; ")
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Write([]byte(text))
	w.Close()
	return b.String()
}

func TestSpellingsOfOneTable(t *testing.T) {
	const plain = "time,tenant,actual_cost\n" + noon + ",a,5\n1896091201,b,70\n"
	replace := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	for _, text := range []string{
		plain, gzipped(plain), "\ufeff" + plain, "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00",
		replace(",", ";"), replace(",", "\t"), replace(",", " | "), replace("\n", "\r"), replace("\n", ",\r\n,,\r\n \r\n"),
		replace("time", "TIMESTAMP", "actual_cost", `"Actual Cost "`), replace(",5", ",5.0", ",70", ",7E+01"),
		"The \"big\" report\nDate,2030-01-31\n\n" + plain, replace(",5\n", ",5\n\ufefftime,tenant,actual_cost\n"),
		"actual_cost,remark,tenant,time\n70,\"two\nlines\",b,1896091201\n5,,a," + noon,
		`{"time": 1896091200, "tenant": "a", "actualCost": "5"}` + "\n\n" + `{"actual_cost": 70, "Tenant": "\u0062", "time": 1896091201, "cost": null}`,
	} {
		if got, err := Read(t.Context(), stdin, options(text, "")); err != nil {
			t.Errorf("%q: %v", text, err)
		} else if show(got) != "0s a cost:5 actual:5; 1s b cost:70 actual:70" {
			t.Errorf("%q: got %s", text, show(got))
		}
	}
}

func TestSpellingsOfOneTime(t *testing.T) {
	c := newClock(input.TimeFormat{Zone: time.FixedZone("", 3600)})
	for _, text := range slices.Repeat([]string{ // the second time from the cache
		"2030-01-31T12:00:07.25Z", "2030-01-31T17:30:07.25+05:30", "2030-01-31 13:00:07,2500000000", "1/31/2030 1:00:07.25 PM",
		"31/Jan/2030:05:00:07.25 -0700", "Thu, 31 Jan 2030 12:00:07.25 GMT", "1896091207.25", "1896091207250", "1896091207250000", "1896091207250000000",
	}, 2) {
		if got, err := c.parse(text); got != 1896091207250000000 || err != nil {
			t.Errorf("%s: got %d, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "47514.5", "20300131", "203001311200", "1.9E+12", "9999999999", "0001-01-01T00:00:00Z", "2030-01-31T12:00:61Z"} {
		if got, err := c.parse(text); err == nil {
			t.Errorf("%s: got %d", text, got)
		}
	}
}

func TestFlagsForOneFile(t *testing.T) {
	var files []string
	for i, name := range []string{"day=1.csv.gz", "night.csv", "rotated.log"} {
		files = append(files, filepath.Join(t.TempDir(), name))
		text := []string{gzipped("time,n\n1896091201,2\n1896091200,3"), "time,m\n1896091200,4", ""}[i]
		if err := os.WriteFile(files[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := Read(t.Context(), files, Options{Columns: []string{"night.csv:cost=m", "cost=n"}, Set: []string{files[0] + ":category=a:b"}})
	if err != nil {
		t.Fatal(err)
	}
	if show(got) != "0s day=1 category:a:b cost:3; 0s night cost:4; 1s day=1 category:a:b cost:2" || got.Request(0).Line != 3 ||
		got.Sources[1].File != 1 || got.Files[2].Description[0] != "empty" {
		t.Errorf("got %s from %v", show(got), got.Files)
	}
}

func TestTrafficListsWhatItsRequestsHave(t *testing.T) {
	got, err := Read(t.Context(), stdin, options("time,input,user,host,duration\n"+noon+",0,ann,,1s", "meter:input meter:output key:user key:host"))
	if err != nil || fmt.Sprint(got.Meters, got.Keys, got.HasDurations) != "[input] [user] true" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestMalformedFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"tenant": "expected a field and =", "tennant=a": "unknown field", "costs.a,b=c": "unknown field", "other.csv:cost=a": "not one of the files",
		"time=": "from a column", "cost=a+": "each side", "duration=a set:duration_s=1": "given twice", "set:cost=": "expected a value",
		"set:actual_cost=x": "whole number", "set:duration=5": "no unit", "set:tenant=a,b": "letters, digits",
	} {
		_, err := Read(t.Context(), stdin, options("", flags))
		if _, ok := errors.AsType[*OptionError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", flags, err, want)
		}
	}
}

// endless repeats a row with a counter.
type endless struct {
	bytes.Buffer
	row  string
	rows int
}

func (e *endless) Read(p []byte) (int, error) {
	for ; e.Len() < len(p); e.rows++ {
		fmt.Fprintf(&e.Buffer, e.row, e.rows)
	}
	return e.Buffer.Read(p)
}

func TestEndlessInputIsRefused(t *testing.T) {
	for row, want := range map[string]string{
		noon + ",a,%d\n":     "stdin:20002: the input exceeds the limit of 20000 requests",
		noon + ",%d,\n":      "stdin:102: the input exceeds the limit of 100 combinations",
		noon + ",a,%0200d\n": "the limit of 1 MiB",
		"%d":                 "stdin:2: the row exceeds the limit",
		"x,a,%d\n":           "stdin:102: only the first 100 problems",
	} {
		in := &endless{row: row}
		in.WriteString("time,tenant,user\n")
		_, err := read(t.Context(), stdin, Options{Stdin: in, Keys: []string{"user"}}, limits{rows: 20000, sources: 100, bytes: 1 << 20})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", row, err, want)
		}
	}
}

func TestProgressAndCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var seen int
	_, err := Read(ctx, stdin, Options{Stdin: &endless{row: `{"time": 1896091200.%d}` + "\n"}, Progress: func(rows int) {
		seen = rows
		cancel()
	}})
	if !errors.Is(err, context.Canceled) || seen == 0 {
		t.Errorf("got %v after %d rows", err, seen)
	}
}

func TestManyRowsAreSortedWithTiesInOrder(t *testing.T) {
	const rows = 20_000 // several chunks
	text := []byte("time,cost\n")
	for i := range rows {
		text = fmt.Appendf(text, "%d,%d\n", 1896091201-i%2, i+2)
	}
	got, err := Read(t.Context(), stdin, options(string(text), ""))
	if err != nil {
		t.Fatal(err)
	}
	for i := range rows {
		if r, line := got.Request(i), 2*i%rows+3-2*i/rows; r.Line != line || r.Cost != int64(line) {
			t.Fatalf("request %d is %+v, want line %d", i, r, line)
		}
	}
}
