package recording

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
)

const (
	combined = `192.0.2.1 - ann [31/Jan/2030:13:00:00 +0100] "GET /v1/items?a=1,time,b HTTP/1.1" 200 512 "-" "curl \"8\" (x; time; y)"`
	caddy    = `{"level":"info","ts":1896091200.75,"logger":"http.log.access.log0","msg":"handled request","request":{"remote_ip":"10.0.0.1","remote_port":"4000",` +
		`"client_ip":"192.0.2.1","proto":"HTTP/1.1","method":"GET","host":"example.com","uri":"/","headers":{"Accept":["*/*"],"X-Tenant":["acme"]}},` +
		`"bytes_read":0,"user_id":"ann","duration":0.25,"size":2,"status":200,"resp_headers":{"Server":["Caddy"]}}`
	traefik = `{"ClientAddr":"192.0.2.1:4000","ClientHost":"192.0.2.1","ClientUsername":"-","DownstreamStatus":200,"Duration":250000000,"RequestMethod":"GET",` +
		`"RequestPath":"/","StartLocal":"2030-01-31T13:00:00.5+01:00","StartUTC":"2030-01-31T12:00:00.5Z","level":"info","msg":"","request_X-Tenant":"acme","time":"2030-01-31T12:00:01Z"}`

	call    = "time=2030-01-31T12:00:03.000Z level=INFO msg=call request_id=1 route=/ "
	served  = call + `tenant=a status=200 attempts=1 wait_ms=1000 duration_ms=3000 pool=llm category=big keys="user=ab" costs="total=1000,money=80" actual_costs="total=300,money=20" input_tokens=1 output_tokens=1 cost=2e-05`
	refused = ` status=429 wait_ms=0 duration_ms=0 pool=llm costs="total=50,money=8"`
	oldCall = `{"time":"2030-01-31T12:00:03Z","level":"INFO","msg":"call","request_id":"1","tenant":"a","wait_ms":0,`
)

func lines(all ...string) string { return strings.Join(all, "\n") + "\n" }

// readableFile has a file with its requests, and parts of its description.
type readableFile struct{ name, text, flags, want, says string }

var readable = append(productionLogs, []readableFile{
	{"a sum", "TIMESTAMP,In,Out,Note\n2030-01-31 12:00:00.5,4,6,x", "cost=in+out utc", "500ms stdin cost:10",
		"CSV, 1 request|time: from TIMESTAMP|tenant: stdin, from the file's name|cost: from In + Out|unused columns: Note|rate checks"},
	{"a flag replaces a call's cost", "time=" + noon + " msg=call request_id=1 tenant=a pool=llm attempts=1 wait_ms=0 duration_ms=0 costs=total=9 actual_costs=total=5",
		"set:cost=2", "0s a cost:2 for:0s", "cost: set to 2"},
	{"a date and a time", "Day,Hour\n01/02/2030,12:00", "time=day+hour utc dmy set:tenant=a set:duration=2s", "24h0m0s a for:2s", "tenant: set to a|whole seconds"},
	{"meters and keys", "time,input,Actual input,price,user,Duration (ms)\n" + noon + ",9,7,0.25,ann b,1.5", "meter:input meter:money.budget key:user money=price",
		"0s stdin costs:input=9,money=250000,money.budget=250000 actuals:input=7 keys:user=5:ann b for:1.5ms", "from price, in currency units"},
	{"empty cells", lines("time,tenant,cost", noon+",,", noon+",a,0"), "", "0s anonymous; 0s a", `"anonymous" for 1 row|cost: from cost; missing in 1 row|a cost of 0`},
	{"an invalid ID", lines("time,tenant", noon+",a b", noon+",a_b"), "", "0s a_b-c8687a08aa5d; 0s a_b", "tenant is not a valid ID"},
	{"skipped rows", lines("Title", "time,cost", noon+",x", noon+",2"), "skip", "0s stdin cost:2", `above the header: 1 line|bad rows: 1 line|stdin:3: cost "x"`},
	{"sparse JSON", lines(`{"ts":1896091200,"\u001b":1}`, `{"ts":1896091201,"tenant":7,"costs":{"input":3},"usage":{"n":5}}`), "meter:input cost=usage.n",
		"0s anonymous; 1s 7 cost:5 costs:input=3", `unused columns: "\x1b"`},

	{"combined", lines(combined, "2030/01/31 12:00:00 [error] 1#1: failed", `example.com:80 ::1 - - [31/Jan/2030:12:00:01 +0000] "-" 400 -`), "",
		"0s 192.0.2.1; 1s ::1", "not requests: 1 line (first at line 2)"},
	{"combined by user", combined, "tenant=user category=path cost=bytes", "0s ann category:/v1/items cost:512", "combined access log"},
	{"appended fields", lines(combined+` "acme" rt=0.25`, combined+` - rt="1"`, combined+" q8Zg=="), "tenant=extra1 duration_s=rt", "0s acme for:250ms; 0s anonymous for:1s; 0s q8Zg==", ""},
	{"Caddy", lines(`{"level":"info","ts":1896091100.1,"msg":"serving","addr":":80"}`, caddy, "a message"), "", "500ms 192.0.2.1 for:250ms", "Caddy|level, msg, request.remote_ip|minus duration|not requests: 2 lines"},
	{"Caddy by header", caddy, "tenant=request.headers.x-tenant duration= key:user", "500ms acme keys:user=3:ann", ""},
	{"Caddy in another unit", caddy, "duration_ms=duration", "749.75ms 192.0.2.1 for:250µs", ""},
	{"Traefik", lines(noon+" INF starting", traefik), "category=request_X-Tenant", "500ms 192.0.2.1 category:acme for:250ms", "Traefik"},
	{"Traefik by user", traefik, "tenant=user", "500ms anonymous for:250ms", "from ClientUsername"},

	{"call records", lines("Jan 31 host admitd[1]: "+served, call+"tenant=a"+refused, call+"status=401 wait_ms=0 duration_ms=0 pool=llm",
		strings.Replace(served, "llm", "mail", 1), `level=ERROR msg="dropped log lines that could not be written"`), "meter:money.budget key:user",
		"0s a category:big cost:1000 actual:300 costs:money.budget=80 actuals:money.budget=20 keys:user=2:ab for:2s; 3s a cost:50 actual:15 costs:money.budget=8 actuals:money.budget=2 for:2s",
		"served calls: 1 line|never asked for a permit: 1 line|another pool: 1 line|requests may be missing"},
	{"refused calls go by their tenant", lines(served, strings.NewReplacer("tenant=a", "tenant=b", "total=300", "total=900").Replace(served), call+"tenant=b"+refused, call+"tenant=c"+refused),
		"duration= category=", "0s a cost:1000 actual:300; 0s b cost:1000 actual:900; 3s b cost:50 actual:45; 3s c cost:50 actual:30", ""},
	{"only refused calls", call + "tenant=a" + refused, "", "3s a cost:50", ""},
	{"call records of 0.3.0", lines(oldCall+`"endpoint":"messages","status":200,"attempts":1,"duration_ms":3000,"input_tokens":100,"cache_read_tokens":40,"output_tokens":7,"cost":7e-05}`,
		oldCall+`"status":429,"duration_ms":0}`, oldCall+`"status":403,"duration_ms":0}`), "meter:money",
		"0s a cost:67 actual:67 costs:money=70 actuals:money=70 for:3s; 3s a cost:67 actual:67 costs:money=70 actuals:money=70 for:3s", "0.3.0|never asked"},
}...)

func TestFormats(t *testing.T) {
	for _, c := range readable {
		t.Run(c.name, func(t *testing.T) {
			got, err := Read(t.Context(), stdin, options(c.text, c.flags))
			if err != nil {
				t.Fatal(err)
			}
			if show(got) != c.want {
				t.Errorf("got  %s\nwant %s", show(got), c.want)
			}
			for part := range strings.SplitSeq(c.says, "|") {
				if description := lines(got.Files[0].Description...); !strings.Contains(description, part) {
					t.Errorf("%slacks %s", description, part)
				}
			}
		})
	}
}

func TestErrorsNameTheLineAndTheFix(t *testing.T) {
	cell := func(name, value string) string { return lines("time;"+name, noon+";"+value) }
	long := gzipped(strings.Repeat(lines(combined), 10_000))
	for _, c := range [][3]string{
		{"", "", "no requests|stdin: empty"},
		{"time\nx", "skip", `no requests|stdin:2: time "x"`},
		{"time\n2030-01-31 12:00", "", "stdin:2:|--time-zone"},
		{"time\n13/02/2030 12:00:00\n01/02/2030 12:00:00", "utc skip", "stdin:3:|--date-order"},
		{"date,time\n2030-01-31,12:00:00", "utc", "stdin:2:|time=date+time"},
		{"time\n01/02/2030 12:00:00", "utc", "stdin:2:|--date-order"},
		{"time\n13/01/2030\n01/13/2030", "utc", "stdin:3:|other order"},
		{lines("time", noon, "2031-01-01T00:00:00Z", "2029-06-01T00:00:00Z"), "", "400 days|(stdin:4) to|(stdin:3)"},
		{lines("Title", "time,cost", "", noon+",-1", noon, noon+",1,5", "Total,3"), "", `stdin:4: cost "-1"|stdin:5: expected the header's 2|stdin:6:|stdin:7: time "Total"|--skip-bad-rows`},
		{lines("time,tenant", noon+`,"a`, noon+",b"), "skip", "stdin:2:|quotes"},
		{cell("duration", "5"), "", "duration_ms=COLUMN"},
		{cell("duration_s", "1,5"), "", "a comma"},
		{cell("duration_ms", "1.500"), "", "a point"},
		{cell("duration_s", "inf"), "", "24 hours"},
		{cell("duration_s", "NaN"), "", "expected a duration"},
		{cell("cost", "1.000"), "", "thousands"},
		{cell("money", "2.00"), "meter:money", "--column money=COLUMN"},
		{cell("tenant", "caf\xe9"), "", "UTF-8"},
		{cell("tenant", "1.23457E+11"), "", "rounded"},
		{cell("Time", noon), "", "appears twice"},
		{cell("a", "1"), "cost=b", `no column "b"|are time, a`},
		{"when,who\n1,a", "", `"when,who"|--column time=COLUMN`},
		{`{"when":1}`, "", "no time column|are when"},
		{"[\n" + caddy + "\n]", "", "jq -c"},
		{"PK\x03\x04\x00", "", "binary"},
		{`{"time":"` + noon + `","level":"INFO","msg":"listening"}`, "", "log messages"},
		{lines(caddy, caddy[:90]), "", "stdin:2:|not valid JSON"},
		{caddy, "tenant=request.headers.X-Key", "no column|request.headers.X-Tenant"},
		{lines(combined, combined[:20], combined[:60]), "", "stdin:2:|stdin:3:|cut off"},
		{lines(combined[20:], combined), "", "stdin:1:|format of the others"},
		{lines(served, call), "", "stdin:2:|cut off"},
		{lines(combined, strings.Repeat("x", maxLine)), "skip", "stdin:2: the row exceeds"},
		{long[:100], "skip", "gzip data is cut off"},
		{long[:len(long)-1], "skip", "gzip data is cut off"},
	} {
		_, err := Read(t.Context(), stdin, options(c[0], c[1]))
		for part := range strings.SplitSeq(c[2], "|") {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("%.100q: got %v, want %s", c[0], err, part)
			}
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, c := range readable {
		f.Add(c.text, c.flags)
	}
	f.Fuzz(func(t *testing.T, text, flags string) {
		got, err := Read(t.Context(), stdin, options(text, flags))
		if err != nil {
			return
		}
		var last Request
		for i := range got.Len() {
			r := got.Request(i)
			if r.At < last.At || r.At == last.At && r.Line <= last.Line || r.Cost < 1 || r.ActualCost < admission.Absent || max(r.Cost, r.ActualCost) > admission.MaxTokens ||
				r.Duration < admission.Absent || r.Duration > maxDuration || !admission.TenantID.Valid(got.Sources[r.Source].Tenant) {
				t.Fatalf("got %+v of %+v after %+v", r, got.Sources[r.Source], last)
			}
			last = r
		}
	})
}

// BenchmarkRead reads b.N rows, which repeat 1,000 tenants, out of order. Try -benchtime 1000000x.
func BenchmarkRead(b *testing.B) {
	for _, c := range [][3]string{
		{"csv", "time,tenant,cost\n", "2030-01-31 12:00:00.25,192.0.2.1,1200"}, {"json", "", `{"time":"` + noon + `","tenant":"192.0.2.1","cost":1200}`},
		{"combined", "", combined}, {"caddy", "", caddy}, {"traefik", "", traefik}, {"proxy", "", served},
		{"envoy", "", envoy}, {"haproxy", "", haproxy}, {"alb", "", alb}, {"iis", iisHeader, iis}, {"docker", "", inDocker(combined)},
	} {
		var block strings.Builder
		for i := range 1000 {
			vary := strings.NewReplacer("192.0.2.1", fmt.Sprint("t", i), "tenant=a", fmt.Sprint("tenant=t", i),
				":00:0", fmt.Sprintf(":%02d:%d", i%60, i/200), "1896091200", fmt.Sprint(1896091200+i))
			block.WriteString(lines(vary.Replace(c[2])))
		}
		b.Run(c[0], func(b *testing.B) {
			parts := []io.Reader{strings.NewReader(c[1])}
			for range (b.N + 999) / 1000 {
				parts = append(parts, strings.NewReader(block.String()))
			}
			o := options("", "utc")
			o.Stdin = io.MultiReader(parts...)
			got, err := Read(b.Context(), stdin, o)
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(16*cap(got.entries)+chunkSize*len(got.chunks))/float64(got.Len()), "kept-B/row")
		})
	}
}
