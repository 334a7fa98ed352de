package sidecar

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/dev/frozen"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Each release's sidecar wrote its journal. Never regenerate them.

// This journal has a permit that was recovered after a crash, a released one, one that its worker has not renewed, and
// one that was renewed with until_released.
func TestFrozenJournalLoads(t *testing.T) {
	at := func(minute, second, nanos int) time.Time {
		return time.Date(2027, 1, 1, 13, minute, second, nanos, time.UTC)
	}
	wantFrozenPermits(t, "permits-0.3.0.jsonl", []record{
		{Token: "AQAAAAAAAAAAAAcAAAABUntGGWb5dmM", TTL: time.Hour, Born: at(23, 56, 102751872), PID: 11794, Recovered: at(23, 57, 641855527)},
		{Token: "AQAAAAAAAAAAAAsAAAABfDe5PCkYr3k", TTL: 10 * time.Minute, Born: at(23, 59, 249302495), PID: 11851},
		{Token: "AQAAAAAAAAAAAAwAAAABY4nQz-X_iQI", TTL: 6 * time.Second, Born: at(24, 0, 724175518), PID: 11867, UntilReleased: true},
	})
}

// The journal of 0.4.0 adds permits with a lock key.
func TestFrozenJournalKeepsLocks(t *testing.T) {
	at := func(second, nanos int) time.Time { return time.Date(2027, 1, 2, 19, 19, second, nanos, time.UTC) }
	wantFrozenPermits(t, "permits-0.4.0.jsonl", []record{
		{Token: "AQAAAAAAAAAAAAYAAAABdYaT0G40TSg", TTL: time.Hour, Born: at(29, 600293861), PID: 22129, Recovered: at(31, 157123433), KeepLock: true},
		{Token: "AQAAAAAAAAAAAAoAAAABhWcOcN56IZw", TTL: 10 * time.Minute, Born: at(31, 616736010), PID: 22190, KeepLock: true},
		{Token: "AQAAAAAAAAAAAAsAAAABFZjZAMEZk3s", TTL: 20 * time.Minute, Born: at(32, 94828182), PID: 22206},
		{Token: "AQAAAAAAAAAAAA8AAAAB6WqGdUVptZU", TTL: 15 * time.Second, Born: at(32, 856969018), PID: 22248, UntilReleased: true},
	})
}

// The sidecar of 0.4.0 delivered one release, and was killed with three more pending while its node was down.
func TestFrozenJournalDeliversPendingReleases(t *testing.T) {
	want := []*admitv1.ReleaseRequest{
		{Token: "AQAAAAAAAAAAAAwAAAABHG_tl3FBZNQ", Outcome: outcomeDone, ActualCost: new(int64(7)), ActualCosts: map[string]int64{"output": 20}},
		{Token: "AQAAAAAAAAAAAA0AAAAB6dTZTcl_bNE", Outcome: admitv1.Outcome_OUTCOME_FAILED, FailureCode: "smtp.550"},
		{Token: "AQAAAAAAAAAAAA4AAAABMNiDQDPqM4M", Outcome: admitv1.Outcome_OUTCOME_THROTTLED, Bucket: "provider", RetryAfter: durationpb.New(30 * time.Second)},
	}
	wantFrozenReleases(t, "permits-0.4.0.jsonl", want)
}

// See record_journal in raftstore/testdata/record/files.sh.
func TestFrozenReleaseJournalLoads(t *testing.T) {
	for _, release := range frozen.Releases(t) {
		t.Run(release.Version, func(t *testing.T) {
			base := "permits-" + release.Version
			dir := copyFrozenJournal(t, base+".jsonl")
			// Opening a journal rewrites it, so the second round reads today's form.
			for range 2 {
				release.WantListing(t, filepath.Join("testdata", base+".listing"), listPermits(loadPermits(t, dir)))
			}
			pending := &admitv1.ReleaseRequest{Token: release.PendingPermit, Outcome: admitv1.Outcome_OUTCOME_FAILED, FailureCode: "smtp.550"}
			wantFrozenReleases(t, base+".jsonl", []*admitv1.ReleaseRequest{pending})
		})
	}
}

// listPermits prints each field that is set, so that a new field leaves the listings of earlier releases as they are.
func listPermits(permits map[string]record) string {
	var b strings.Builder
	for _, token := range slices.Sorted(maps.Keys(permits)) {
		var set []string
		for field, value := range reflect.ValueOf(permits[token]).Fields() {
			if !value.IsZero() {
				set = append(set, fmt.Sprintf("%s %v", field.Name, value))
			}
		}
		fmt.Fprintln(&b, strings.Join(set, ", "))
	}
	return b.String()
}

// wantFrozenReleases compares the releases that a sidecar delivers after it has loaded a frozen journal.
func wantFrozenReleases(t *testing.T, name string, want []*admitv1.ReleaseRequest) {
	t.Helper()
	dir := copyFrozenJournal(t, name)
	onAMachine(t, Options{RecoveryTimeout: time.Hour}, func(t *testing.T, m *machine) {
		m.node.grant("")
		j := testJournal(t, dir)
		t.Cleanup(func() { _ = j.close() })
		m.server.table.restore(j)
		goes(time.Minute)
		var got []*admitv1.ReleaseRequest
		for _, batch := range seen[*admitv1.BatchReleaseRequest](m.node) {
			got = append(got, batch.GetRequests()...)
		}
		if len(got) != len(want) {
			t.Errorf("delivered %v, want %v", got, want)
		}
		for _, release := range want {
			if !slices.ContainsFunc(got, func(r *admitv1.ReleaseRequest) bool { return proto.Equal(r, release) }) {
				t.Errorf("delivered %v, which lacks %v", got, release)
			}
		}
	})
}

// wantFrozenPermits compares the records of a frozen journal, other than its pending releases.
func wantFrozenPermits(t *testing.T, name string, permits []record) {
	t.Helper()
	want := map[string]record{}
	for _, r := range permits {
		want[r.Token] = r
	}
	dir := copyFrozenJournal(t, name)
	// Opening a journal rewrites it.
	for _, form := range []string{"released", "rewritten"} {
		if got := loadPermits(t, dir); !reflect.DeepEqual(got, want) {
			t.Errorf("the %s journal has %+v, want %+v", form, got, want)
		}
	}
}

// loadPermits opens and closes a journal, and returns its records other than the pending releases.
func loadPermits(t *testing.T, dir string) map[string]record {
	t.Helper()
	j := testJournal(t, dir)
	permits := map[string]record{}
	for token, r := range j.live {
		if len(r.Release) == 0 {
			permits[token] = r
		}
	}
	err := j.close()
	if err != nil {
		t.Fatal(err)
	}
	return permits
}

// copyFrozenJournal returns a new state directory with a journal from testdata.
func copyFrozenJournal(t *testing.T, name string) (dir string) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	err = os.WriteFile(filepath.Join(dir, "permits.jsonl"), data, 0o600) // the name is part of the format
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
