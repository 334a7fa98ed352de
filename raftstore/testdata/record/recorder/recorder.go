// Package recorder appends every log entry that the engine applies to the file $RECORD_TO, as "SET/NAME INDEX HEX". It
// compiles only with the overlay of logs.sh, which makes State.Apply call admission.OnApply.
package recorder

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/internal/format"
)

// limits returns the index and the size at which a log is cut off. They keep the replay cheap.
func limits(name string) (maxIndex uint64, maxBytes int) {
	switch name {
	case "directed/TestABurstBehindOneKeyIsParkedInSteps": // its rule applies only to thousands of jobs
		return 12, 512 << 10
	case "directed/TestIdleCustomersLoseTheirFlowsAndKeepTheirQuota": // its rule applies only to thousands of tenants
		return 55, 512 << 10
	default:
		return 300, 48 << 10
	}
}

// recorder follows one log at a time, so the tests must not run in parallel. It follows the log by its index, because a
// test may continue with a state that it restored from a snapshot.
type recorder struct {
	mu  sync.Mutex
	out *os.File
	// nextName names the logs that begin from now on. If it is empty, they are named after the running test.
	nextName string

	name  string // of the current log, or "" if it was cut off
	index uint64
	bytes int
}

var (
	recording recorder
	testName  = regexp.MustCompile(`admission(?:_test)?\.(Test\w+)`)
)

func init() {
	var err error
	recording.out, err = os.OpenFile(os.Getenv("RECORD_TO"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		panic(err)
	}
	admission.OnApply = recording.record
}

func (r *recorder) record(s *admission.State, e admission.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.Index() == 0 {
		r.name, r.index, r.bytes = r.nextName, 0, 0
		if test := testName.FindSubmatch(debug.Stack()); test != nil {
			r.name = cmp.Or(r.name, "directed/"+string(test[1]))
		}
		if s.FeatureLevel() > admission.Level1 { // a replay begins at level 1
			e.Ops = slices.Concat([]admission.Op{admission.Upgrade{Level: s.FeatureLevel()}}, e.Ops)
		}
		fmt.Fprintln(r.out) // an empty line separates logs
	}
	if r.name == "" || s.Index() != r.index {
		return
	}
	command, err := encodeEntry(e)
	r.bytes += len(command)
	maxIndex, maxBytes := limits(r.name)
	if err != nil || e.Index <= r.index || e.Index > maxIndex || r.bytes > maxBytes {
		r.name = ""
		return
	}
	r.index = e.Index
	fmt.Fprintf(r.out, "%s %d %x\n", r.name, e.Index, command)
}

// Name names the logs that begin from now on, as SET/NAME. With "" they are named after the running test again.
func Name(format string, args ...any) { recording.nextName = fmt.Sprintf(format, args...) }

// encodeEntry returns a log entry as Raft stores it.
func encodeEntry(e admission.Entry) ([]byte, error) {
	var ops [][]byte
	for _, op := range e.Ops {
		encoded, err := format.AppendOp(nil, op)
		if err != nil {
			return nil, err
		}
		ops = append(ops, encoded)
	}
	return format.EncodeCommand(format.Stamp{T: e.T, W: e.W, Boundaries: e.Boundaries}, ops, 0)
}
