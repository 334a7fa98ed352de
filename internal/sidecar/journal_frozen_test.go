package sidecar

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

// A sidecar of release 0.3.0 wrote this journal. Never regenerate it. It has a permit that was recovered after a crash, a
// released one, one that its worker has not renewed, and one that was renewed with until_released.
func TestFrozenJournalLoads(t *testing.T) {
	data, err := os.ReadFile("testdata/permits-0.3.0.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	err = os.WriteFile(filepath.Join(dir, "permits.jsonl"), data, 0o600) // the name is part of the format
	if err != nil {
		t.Fatal(err)
	}
	at := func(minute, second, nanos int) time.Time {
		return time.Date(2027, 1, 1, 13, minute, second, nanos, time.UTC)
	}
	want := map[string]record{}
	for _, r := range []record{
		{Token: "AQAAAAAAAAAAAAcAAAABUntGGWb5dmM", TTL: time.Hour, Born: at(23, 56, 102751872), PID: 11794, Recovered: at(23, 57, 641855527)},
		{Token: "AQAAAAAAAAAAAAsAAAABfDe5PCkYr3k", TTL: 10 * time.Minute, Born: at(23, 59, 249302495), PID: 11851},
		{Token: "AQAAAAAAAAAAAAwAAAABY4nQz-X_iQI", TTL: 6 * time.Second, Born: at(24, 0, 724175518), PID: 11867, UntilReleased: true},
	} {
		want[r.Token] = r
	}
	// Opening a journal rewrites it.
	for _, form := range []string{"released", "rewritten"} {
		j := testJournal(t, dir)
		if !reflect.DeepEqual(j.live, want) {
			t.Errorf("the %s journal has %+v, want %+v", form, j.live, want)
		}
		err = j.close()
		if err != nil {
			t.Fatal(err)
		}
	}
}
