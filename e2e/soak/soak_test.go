// Package soak runs each SDK at full speed against a node with default settings. No call may be refused,
// and the node's memory must stay flat. `.ci/nightly soak` runs it.
package soak

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var (
	duration = flag.Duration("soak-for", 15*time.Minute, "how long each load runs")
	release  = flag.String("release-driver", "", "the Go driver, built with the client of a release")
)

const (
	// maxResident is what the sizing page allows. The collector aims for a heap size, so the peak is not exact.
	maxResident = 450_000_000
	// maxGrowth bounds the peak of the last third of a run, relative to that of the second.
	maxGrowth = 1.2
	// reports is the number of lines that a run prints.
	reports = 15
)

func TestMain(m *testing.M) {
	defer harness.RemoveBinaries()
	m.Run()
}

func TestSoak(t *testing.T) {
	mark.Part(t, "soak", "runs each SDK at full speed for minutes")
	for _, workload := range []string{"permits", "tokens", "jobs"} {
		t.Run("go-"+workload, func(t *testing.T) { soak(t, harness.Program(t, "e2e/soak/driver"), workload) })
	}
	t.Run("python", func(t *testing.T) { soak(t, harness.PythonSDK(t), "../../client/python/tests/soak_driver.py") })
	t.Run("typescript", func(t *testing.T) {
		harness.BuildTypeScriptSDK(t)
		soak(t, "node", "../../client/typescript/test/soak-driver.mjs")
	})
	t.Run("release", func(t *testing.T) {
		if *release == "" {
			t.Skip("-release-driver is not set: run .ci/nightly soak")
		}
		soak(t, *release, "permits")
	})
}

func soak(t *testing.T, driver ...string) {
	node := harness.StartNode(t, filepath.Join(harness.Folder(t), "node"))
	policy := &admitv1.Policy{Pools: []*admitv1.Pool{{Name: "p"}}}
	if _, err := node.Dial().Policy().ApplyPolicy(t.Context(), &admitv1.ApplyPolicyRequest{Policy: policy}); err != nil {
		t.Fatal(err)
	}
	counts := startDriver(t, node, driver)
	var granted, refused, peak int64
	var resident []int64
	start, reported := time.Now(), 0
	for time.Since(start) < *duration {
		if _, err := fmt.Fscanln(counts, &granted, &refused); err != nil {
			t.Fatalf("read the driver's counts: %v", err)
		}
		var now int64
		now, peak = node.ResidentBytes()
		resident = append(resident, now)
		if elapsed := time.Since(start); elapsed >= *duration*time.Duration(reported+1)/reports {
			reported++
			t.Logf("%5.0f s: %9d granted, %d refused, RSS %d MB, peak %d MB", elapsed.Seconds(), granted, refused, now/1e6, peak/1e6)
		}
	}
	harness.Figure(t, "%.0f grants/s, peak %.1f MB", float64(granted)/time.Since(start).Seconds(), float64(peak)/1e6)
	if refused > 0 || granted == 0 {
		t.Errorf("%d calls were granted and %d refused, want all granted", granted, refused)
	}
	if peak > maxResident {
		t.Errorf("the node's RSS reached %d MB, want at most %d", peak/1e6, maxResident/1_000_000)
	}
	n := len(resident)
	if before, last := slices.Max(resident[n/3:2*n/3+1]), slices.Max(resident[2*n/3:]); float64(last) > maxGrowth*float64(before) {
		t.Errorf("the node's RSS grew from %d to %d MB in the last third of the run", before/1e6, last/1e6)
	}
}

// startDriver runs a driver until the test ends, and returns its output.
func startDriver(t *testing.T, node *harness.Node, driver []string) *bufio.Reader {
	cmd := exec.CommandContext(t.Context(), driver[0], driver[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "ADMIT_ADDR="+node.Addr(), "no_proxy=*"), os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatalf("start %v: %v", driver, err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	return bufio.NewReader(out)
}
