package recording

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/admitd/admit/internal/textfile"
)

// format is a kind of file.
type format struct {
	name string
	// split puts a line's cells into the table. It is nil for CSV, whose rows can have several lines.
	split func(t *table, line string) error
	// isRequest reports whether a row is a request. It is set only for logs that also contain other messages.
	isRequest func(*table) bool
	// defaults are the default mappings, in the syntax of --column. elapsed, in the same syntax, names the
	// duration to subtract from a time that is logged at the request's end.
	defaults []string
	elapsed  string
	// timesKnown is true if the format's documentation says whether a time is a request's start or its end.
	timesKnown bool
	// wholeSeconds is true if the format logs a request's end without the fraction of the second.
	wholeSeconds bool
	// clients are the columns with the client's address. forwarded is a nested JSON column with X-Forwarded-For, named
	// here so that it is parsed even if no field uses it.
	clients   []string
	forwarded string
	// user is the format's own name for the column "user".
	user string
	// proxy is true if the rows are the call records of admitd proxy.
	proxy bool
	// envoy means that Envoy wrote the rows.
	envoy bool
}

var (
	plainDefaults = strings.Fields(`time=time time=timestamp time=ts time=datetime time=start_time time=created_at time=time_iso8601 time=time_local time=date time=msec
		tenant=tenant tenant=tenant_id category=category pool=pool cost=cost actual_cost=actual_cost
		duration_s=duration_s duration_ms=duration_ms duration_us=duration_us duration_ns=duration_ns duration=duration`)

	csvFormat  = &format{name: "CSV", defaults: plainDefaults}
	jsonFormat = &format{name: "JSON Lines", split: splitJSON, defaults: plainDefaults}

	// logFormats are the formats that are detected if any line at the start of a file parses as a request.
	logFormats = []*format{
		proxyFormat(splitJSON),
		proxyFormat(splitCallText),
		{
			name: "Caddy access log", split: splitJSON, elapsed: "duration_s=duration", user: "user_id", timesKnown: true,
			clients: []string{"request.client_ip", "request.remote_ip"}, forwarded: "request.headers.X-Forwarded-For",
			isRequest: func(t *table) bool { return strings.HasPrefix(t.get("logger"), "http.log.access") },
			defaults:  []string{"time=ts", "tenant=request.client_ip", "tenant=request.remote_ip", "duration_s=duration"},
		},
		{
			name: "Traefik access log", split: splitJSON, user: "ClientUsername", timesKnown: true, clients: []string{"ClientHost"},
			isRequest: func(t *table) bool { return t.get("StartUTC") != "" || t.get("StartLocal") != "" },
			defaults:  []string{"time=StartUTC", "time=StartLocal", "tenant=ClientHost", "duration_ns=Duration"},
		},
		{
			name: "ingress-nginx access log", split: splitIngress, elapsed: "duration_s=request_time", timesKnown: true, wholeSeconds: true,
			clients: []string{"client"}, defaults: []string{"time=time", "tenant=client", "duration_s=request_time"},
		},
		{name: "combined access log", split: splitCombined, clients: []string{"client"}, defaults: []string{"time=time", "tenant=client"}},
		{
			name: "Envoy access log", split: splitEnvoy, envoy: true, timesKnown: true, clients: []string{"client"},
			defaults: []string{"time=start_time", "tenant=client", "duration_ms=duration"},
		},
		{
			name: "HAProxy log", split: splitHAProxy, timesKnown: true, clients: []string{"client"},
			isRequest: func(*table) bool { return true }, // its other messages have no fixed form
			defaults:  []string{"time=time", "tenant=client", "duration_ms=duration"},
		},
		{
			name: "Application Load Balancer log", split: splitALB, timesKnown: true, clients: []string{"client"},
			defaults: []string{"time=request_creation_time", "tenant=client", "duration_us=" + albDuration},
		},
	}

	indentedJSON = regexp.MustCompile(`^\s*(\[\s*\{|\{\s*\n)`)
)

// decode decompresses gzip, converts UTF-16 to UTF-8, and turns CR line ends into LF. head is a copy of the start of
// text; it has not been consumed from the reader.
func decode(file io.Reader) (text io.Reader, head string, err error) {
	raw := bufio.NewReaderSize(file, 64<<10)
	text = raw
	magic, err := raw.Peek(2)
	if string(magic) == "\x1f\x8b" {
		text, err = gzip.NewReader(raw)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, "", err
	}
	text, start, err := textfile.Lines(text)
	return text, string(start), err
}

// detectLines returns the format of lines that have no CSV header, or nil, and the number of lines above the first row.
// That number is 0 for --pattern and for W3C logs.
func (r *fileReader) detectLines(lines []string) (form *format, title int) {
	t := newTable()
	if r.pattern != nil {
		if slices.ContainsFunc(lines, func(line string) bool { return line != "" && r.pattern.split(t, line) == nil }) {
			return r.pattern, 0
		}
		return nil, 0
	}
	if form := detectW3C(lines); form != nil {
		return form, 0
	}
	for i, line := range lines {
		if f := logFormatOf(line, t); f != nil {
			return f, i
		}
	}
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "{") && gjson.Valid(line) }); i >= 0 {
		return jsonFormat, i
	}
	return nil, 0
}

// logFormatOf returns the first of logFormats in which the line is a request, or nil. It overwrites t's row.
func logFormatOf(line string, t *table) *format {
	for _, f := range logFormats {
		t.clearRow()
		if f.split(t, line) == nil && (f.isRequest == nil || f.isRequest(t)) {
			return f
		}
	}
	return nil
}

func unknownFormat(head string) error {
	switch {
	case indentedJSON.MatchString(head):
		return errors.New("expected one JSON object on each line; convert an array with jq -c '.[]', or indented objects with jq -c")
	case strings.Contains(head, "\x00"):
		return errors.New("expected UTF-8, UTF-16 with a byte-order mark, or gzip, got binary data; decompress the file, or save it as CSV UTF-8")
	case strings.Contains(head, "\thttp.log.access"):
		return errors.New("expected Caddy's log as JSON; set format json in its log directive")
	}
	first, _, _ := strings.Cut(trim(head), "\n")
	return fmt.Errorf("expected JSON Lines, an access log, the proxy's call records, or CSV with a time column, got %.120q; for CSV, name that column with --column time=COLUMN, and for other text, pass --pattern", trim(first))
}

// trim removes the space around text and a leading byte-order mark, which concatenated files have in the middle.
func trim(text string) string { return strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) }
