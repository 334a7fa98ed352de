package disk

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
	"github.com/admitd/admit/raftstore/internal/crashtest"
)

// crashSteps is the workload, with the history after each step.
var crashSteps = []struct {
	name    string
	do      func(*testDisk, string) error
	history string
}{
	{"create", func(*testDisk, string) error { return nil }, ""},
	{"append", (*testDisk).appendTo, "11"},
	{"append again", (*testDisk).appendTo, "111"},
	{"rotate", (*testDisk).appendTo, "111111"},
	{"append to a new segment", (*testDisk).appendTo, "11111111"},
	{"truncate the open segment", (*testDisk).truncateTo, "1111111"},
	{"rotate with a first batch", (*testDisk).appendTo, "1111111222222"},
	{"truncate across segments", (*testDisk).truncateTo, "1111"},
	{"append after truncating", (*testDisk).appendTo, "111133"},
	{"snapshot", (*testDisk).snapshot, "111133"},
	{"append after a snapshot", (*testDisk).appendTo, "1111333"},
	{"second snapshot", (*testDisk).snapshot, "1111333"},
	{"install beyond the log", (*testDisk).install, "111133344"},
	{"append after an install", (*testDisk).appendTo, "111133344444"},
	{"install over a conflicting log", (*testDisk).install, "11113334455"},
	{"install over an empty log", (*testDisk).install, "111133344555"},
	{"append after two installs", (*testDisk).appendTo, "1111333445555"},
	{"truncate the whole log", (*testDisk).truncateTo, "111133344555"},
	{"append to an empty log", (*testDisk).appendTo, "1111333445556"},
}

// The traced child process finds its directory in one of these variables.
const (
	workloadEnv = "ADMIT_TEST_CRASH_WORKLOAD"
	recoveryEnv = "ADMIT_TEST_CRASH_RECOVERY"
)

// TestEveryCrashPoint crashes after each system call of the workload. The directory must
// then open, hold the history from before or after the step in progress, and take appends.
//
// Each crash point is also followed by a restart that crashes after each of its own
// calls. What a completed restart found must survive a power failure.
func TestEveryCrashPoint(t *testing.T) {
	mark.Slow(t, "opens the log after a crash at each system call")
	smallSegments(t)
	if runTracedChild(t) {
		return
	}
	c := &crashChecker{t: t, dir: memoryDir(t), random: rand.New(rand.NewPCG(1, 2)), seed: maphash.MakeSeed(), found: map[uint64]string{}}
	workload, restarts := memoryDir(t), memoryDir(t)
	type point struct {
		call    crashtest.Call
		name    string
		allowed []string
	}
	var points []point
	disk, done := crashtest.NewDisk(), 0
	c.must(os.Mkdir(filepath.Join(workload, "data"), 0o755))
	for _, call := range crashtest.Trace(t, workloadEnv, workload) {
		if call.Name == "openat" && call.Path == "step-done" {
			c.check(disk, "after "+crashSteps[done].name, crashSteps[done].history)
			done++
		} else if call, ok := call.In("data"); ok && disk.Apply(call) {
			before, step := crashSteps[max(done-1, 0)], crashSteps[min(done, len(crashSteps)-1)]
			p := point{call, fmt.Sprintf("%s, after %v", step.name, call), []string{before.history, step.history}}
			c.check(disk, p.name, p.allowed...)
			c.must(disk.Crash(crashtest.Keep, crashtest.Keep).Write(filepath.Join(restarts, strconv.Itoa(len(points)))))
			points = append(points, p)
		}
	}
	c.must(disk.Verify(filepath.Join(workload, "data")))
	if done != len(crashSteps) {
		t.Fatalf("traced %d of %d steps", done, len(crashSteps))
	}

	calls := crashtest.Trace(t, recoveryEnv, restarts)
	for i, p := range points {
		disk, dir := crashtest.NewDisk(), strconv.Itoa(i)
		for _, earlier := range points[:i+1] {
			disk.Apply(earlier.call)
		}
		found := c.reopen(disk.Crash(crashtest.Keep, crashtest.Keep), p.name)
		for _, call := range calls {
			if call, ok := call.In(dir); ok && disk.Apply(call) {
				c.check(disk, fmt.Sprintf("%s, then in the restart after %v", p.name, call), p.allowed...)
			}
		}
		c.must(disk.Verify(filepath.Join(restarts, dir)))
		c.check(disk, p.name+", then after the restart", found)
	}
	t.Logf("%d crash points, %d distinct directories", len(points), len(c.found))
}

// runTracedChild does the child's work, and reports whether this process is the child.
func runTracedChild(t *testing.T) bool {
	var err error
	if dir := os.Getenv(workloadEnv); dir != "" {
		err = withDisk(filepath.Join(dir, "data"), func(d *testDisk) (err error) {
			for _, step := range crashSteps {
				// Flushing log-end is the kernel's choice, and a high value is the worst case.
				err = errors.Join(err, d.end.f.Sync(), step.do(d, step.history), os.WriteFile(filepath.Join(dir, "step-done"), nil, 0o644))
			}
			return err
		})
	} else if dir := os.Getenv(recoveryEnv); dir != "" {
		var crashed []os.DirEntry
		crashed, err = os.ReadDir(dir)
		for _, e := range crashed {
			err = errors.Join(err, withDisk(filepath.Join(dir, e.Name()), func(*testDisk) error { return nil }))
		}
	} else {
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	return true
}

// memoryDir returns a temporary directory, if possible one where flushes take no time.
func memoryDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "admit-crash-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

type crashChecker struct {
	t      *testing.T
	dir    string
	random *rand.Rand
	seed   maphash.Seed
	// found is the history in each image that was opened, by the image's hash.
	found map[uint64]string
}

func (c *crashChecker) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// check requires one of the allowed histories, whichever unflushed changes are lost.
func (c *crashChecker) check(disk *crashtest.Disk, when string, allowed ...string) {
	c.t.Helper()
	most := func() bool { return c.random.IntN(4) > 0 }
	for _, loss := range []struct {
		name               string
		keepName, keepData func() bool
	}{
		{"nothing", crashtest.Keep, crashtest.Keep},
		{"all that is unflushed", crashtest.Lose, crashtest.Lose},
		{"unflushed bytes", crashtest.Keep, crashtest.Lose},
		{"unflushed names", crashtest.Lose, crashtest.Keep},
		{"some sectors", crashtest.Keep, most},
		{"some sectors and names", most, most},
	} {
		when := when + ", losing " + loss.name
		if got := c.reopen(disk.Crash(loss.keepName, loss.keepData), when); !slices.Contains(allowed, got) {
			c.t.Fatalf("%s: history %q, want one of %q", when, got, allowed)
		}
	}
}

func (c *crashChecker) reopen(image crashtest.Image, when string) string {
	c.t.Helper()
	hash := image.Hash(c.seed)
	if history, ok := c.found[hash]; ok {
		return history
	}
	dir := filepath.Join(c.dir, "data")
	c.must(errors.Join(os.RemoveAll(dir), image.Write(dir)))
	history, err := reopenAndAppend(dir)
	if err != nil {
		c.t.Fatalf("%s: %v", when, err)
	}
	c.found[hash] = history
	return history
}
