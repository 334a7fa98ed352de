package main

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// job is one run of a property.
type job struct {
	property
	seed uint64
}

// split returns one job for each round and property, ordered by round so that every
// property runs early.
func split(properties []property, rounds int, seed uint64) []job {
	var jobs []job
	seeds := rand.NewPCG(seed, 0)
	for range rounds {
		for _, p := range properties {
			jobs = append(jobs, job{p, seeds.Uint64()>>1 | 1})
		}
	}
	return jobs
}

// runner runs each job in its own process, and sums the tallies that the jobs print.
type runner struct {
	binDir string
	total  int
	began  time.Time

	mu      sync.Mutex
	told    time.Time
	done    int
	failed  []string
	tallies map[string]map[string]int // by package
}

// runAll runs the jobs over all processors.
func (r *runner) runAll(jobs []job) {
	r.told, r.tallies = r.began, map[string]map[string]int{}
	queue := make(chan job)
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for j := range queue {
				r.run(j)
			}
		})
	}
	for _, j := range jobs {
		queue <- j
	}
	close(queue)
	workers.Wait()
}

// maxFailures is the number of failed jobs after which the remaining jobs are skipped.
const maxFailures = 20

// run runs one job, unless too many have failed.
func (r *runner) run(j job) {
	r.mu.Lock()
	hopeless := len(r.failed) >= maxFailures
	r.mu.Unlock()
	if hopeless {
		return
	}
	binary := filepath.Join(r.binDir, filepath.Base(j.pkg)+".test")
	cmd := exec.Command(binary, "-test.v", "-test.timeout=30m", "-test.run=^"+j.test+"$")
	cmd.Dir = j.pkg
	seed := "RAPID_SEED=" + strconv.FormatUint(j.seed, 10)
	cmd.Env = append(os.Environ(), seed, "RAPID_NOFAILFILE=true", "GOMAXPROCS=1", "ADMIT_NIGHTLY=1", "GOGC=400") // the heaps are small
	out, err := cmd.CombinedOutput()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && !strings.Contains(string(out), "--- PASS: "+j.test) {
		err = fmt.Errorf("there is no such test")
	}
	if err != nil {
		r.failed = append(r.failed, j.test)
		fmt.Printf("%s go test ./%s -run '^%s$': %v\n%s\n", seed, j.pkg, j.test, err, head(string(out), 120))
		return
	}
	r.done++
	r.addTally(j.pkg, string(out))
	r.printProgress()
}

// head returns the first lines of a text.
func head(text string, lines int) string {
	all := strings.SplitAfterN(text, "\n", lines+1)
	return strings.Join(all[:min(lines, len(all))], "")
}

var tallied = regexp.MustCompile(`(?m)tally +(\d+)  (.+)$`)

// addTally adds the counts from the "tally" lines of a job's output to the package's
// totals.
func (r *runner) addTally(pkg, out string) {
	if r.tallies[pkg] == nil {
		r.tallies[pkg] = map[string]int{}
	}
	for _, m := range tallied.FindAllStringSubmatch(out, -1) {
		n, err := strconv.Atoi(m[1])
		if err != nil {
			continue // only an overflow fails, and no real count is that large
		}
		r.tallies[pkg][m[2]] += n
	}
}

// printProgress prints the progress, at most every 15 seconds.
func (r *runner) printProgress() {
	if time.Since(r.told) < 15*time.Second {
		return
	}
	r.told = time.Now()
	took := time.Since(r.began)
	left := time.Duration(float64(took) / float64(r.done) * float64(r.total-r.done))
	fmt.Printf("%7d of %d runs after %s, about %s left\n", r.done, r.total, took.Round(time.Second), left.Round(time.Second))
}

// report prints the tallies, and returns how many operations and reasons occurred fewer
// than least times.
func (r *runner) report(w io.Writer, least int) (seldom int) {
	for _, pkg := range slices.Sorted(maps.Keys(r.tallies)) {
		tally := r.tallies[pkg]
		if len(tally) == 0 {
			continue
		}
		// The engine's tally lists every operation and reason, even at zero.
		for what := range r.tallies[enginePkg] {
			if _, counted := tally[what]; wanted(pkg, what) && !counted {
				tally[what] = 0
			}
		}
		fmt.Fprintf(w, "histories of %s\n", pkg)
		for _, what := range slices.Sorted(maps.Keys(tally)) {
			mark := ""
			if wanted(pkg, what) && tally[what] < least {
				seldom++
				mark = "   TOO SELDOM"
			}
			fmt.Fprintf(w, "%10d  %s%s\n", tally[what], what, mark)
		}
	}
	return seldom
}

// eventOps are the operations of event streams, which the reference model does not have.
var eventOps = []string{"op Publish", "op CommitOffset", "op DeleteConsumer"}

// wanted reports whether the tally named what must reach the minimum count in a
// package's histories.
func wanted(pkg, what string) bool {
	if pkg == referencePkg && slices.Contains(eventOps, what) {
		return false
	}
	return strings.HasPrefix(what, "op ") || strings.HasPrefix(what, "reason ")
}
