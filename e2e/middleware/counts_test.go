package middleware

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

var (
	callMetrics = regexp.MustCompile(`(?m)^(?:admit_session_calls_total\{|grpc_server_handled_total\{.*AdmissionService).* (\d+)$`)
	openCalls   = regexp.MustCompile(`(?m)^admit_acquires_open\S* (\d+)$`)
	servedLines = regexp.MustCompile(`(?:served |fail_open=true requests=)(\d+)`)
)

// sum adds up the numbers that a pattern captures.
func sum(pattern *regexp.Regexp, text []byte) (total int64) {
	for _, match := range pattern.FindAllSubmatch(text, -1) {
		n, _ := strconv.ParseInt(string(match[1]), 10, 64) // they are digits
		total += n
	}
	return total
}

// calls returns how many calls the node has had, once those in flight have ended.
func (f *fixture) calls() int64 {
	time.Sleep(settle)
	return f.metric(callMetrics)
}

func (f *fixture) metric(series *regexp.Regexp) int64 {
	defer http.DefaultClient.CloseIdleConnections()
	resp, err := http.Get("http://" + f.node.HTTPAddr() + "/metrics")
	check(f.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	check(f.t, err)
	return sum(series, text)
}

func (f *fixture) log() []byte {
	text, err := os.ReadFile(f.logFile)
	check(f.t, err)
	return text
}

func oneCallForEachRateOnlyRequest(f *fixture) {
	const requests = 1000
	before := f.calls()
	for i := range requests {
		path := "/ok"
		if i%100 == 0 {
			path = "/error"
		}
		if r := f.fetch(request{path: path, rateTenant: f.tenant}); !r.decided() || r.status == http.StatusTooManyRequests {
			f.t.Fatalf("got %v; want it served", r)
		}
	}
	harness.WaitFor(f.t, hangLimit, "a call for each request", func() bool { return f.metric(callMetrics)-before >= requests })
	if got := f.calls() - before; got != requests {
		f.t.Errorf("the node had %d calls for %d requests", got, requests)
	}
}

// It follows the outages, whose last requests no later failure reports.
func logCountsEveryFailedOpen(f *fixture) {
	want := f.failedOpen.Load()
	harness.WaitFor(f.t, hangLimit, "all requests in "+f.logFile, func() bool { return sum(servedLines, f.log()) >= want })
	if got := sum(servedLines, f.log()); got != want {
		f.t.Errorf("the log counts %d of %d requests that failed open", got, want)
	}
}
