package convert

import (
	"encoding/json"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// headerCase is a case of client/testdata/headers.json.
type headerCase struct {
	Buckets []struct {
		Bucket, Scope, Kind                     string
		Capacity, Remaining, WindowMs, NextInMs int64
		FullInMs                                *int64
	}
	Blocking []struct {
		admission.Limit
		RetryAfterMs *int64
	}
	Want []string
}

func (c headerCase) headers() http.Header {
	duration := func(ms *int64) time.Duration {
		if ms == nil {
			return admission.Absent
		}
		return time.Duration(*ms) * time.Millisecond
	}
	scope := map[string]admission.Scope{"POOL": admission.ScopePool, "TENANT": admission.ScopeTenant, "KEY_ALL_TENANTS": admission.ScopeKey}
	kind := map[string]admission.LimitKind{"RATE": admission.KindRate, "QUOTA": admission.KindQuota, "CONCURRENCY": admission.KindConcurrency}
	var levels []admission.TakeLevel
	for _, b := range c.Buckets {
		levels = append(levels, admission.TakeLevel{
			Bucket: b.Bucket, Scope: scope[b.Scope], Kind: kind[b.Kind], Capacity: b.Capacity, Left: b.Remaining,
			FullIn: duration(b.FullInMs), NextIn: duration(&b.NextInMs), Window: duration(&b.WindowMs), AllTenants: b.Scope == "KEY_ALL_TENANTS",
		})
	}
	var blocking []admission.Limit
	for _, l := range c.Blocking {
		l.RetryAfter = duration(l.RetryAfterMs)
		blocking = append(blocking, l.Limit)
	}
	return WriteLimitHeaders(levels, blocking, 0)
}

// This covers forward auth and the Go middleware, which both call limitheaders.Describe.
func TestSharedHeaderCases(t *testing.T) {
	text, err := os.ReadFile("../../../client/testdata/headers.json")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Headers []string
		Cases   map[string]headerCase
	}
	err = json.Unmarshal(text, &file)
	if err != nil || len(file.Cases) == 0 {
		t.Fatalf("read %d cases: %v", len(file.Cases), err)
	}
	for name, c := range file.Cases {
		got := c.headers()
		for i, header := range file.Headers {
			if got.Get(header) != c.Want[i] {
				t.Errorf("%s: %s is %q, want %q", name, header, got.Get(header), c.Want[i])
			}
		}
	}
}
