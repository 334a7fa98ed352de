package permit

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/nextrun"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// nextRun is when a job runs again: at a time, or else after a delay.
type nextRun struct {
	at    time.Time
	delay time.Duration
}

func parseNextRun(text string) (nextRun, error) {
	if at, err := time.Parse(time.RFC3339, text); err == nil && at.Unix() >= 0 && at.UTC().Year() <= 9999 {
		return nextRun{at: at}, nil
	}
	if delay, err := input.Duration(text); err == nil && delay >= 0 && delay <= 366*24*time.Hour {
		return nextRun{delay: delay}, nil
	}
	return nextRun{}, fmt.Errorf("expected a delay of 0s to 366d, or a time such as 2030-01-31T09:00:00Z; got %q", text)
}

func (n nextRun) addTo(r *admitv1.ReleaseRequest) {
	if n.at.IsZero() {
		r.NextRun = &admitv1.ReleaseRequest_NextRunIn{NextRunIn: durationpb.New(n.delay)}
	} else {
		r.NextRun = &admitv1.ReleaseRequest_NextRunAt{NextRunAt: timestamppb.New(n.at)}
	}
}

// resultFile is the path at which one command of "admitctl work" may name its job's next run, which an exit code cannot
// carry. Only the command creates the file. So other commands need no writable directory, and an empty file shows that
// the command meant to write something and failed.
type resultFile string

// maxResultBytes is more than any valid result file has.
const maxResultBytes = 256

func newResultFile() resultFile {
	return resultFile(filepath.Join(os.TempDir(), "admit-result-"+rand.Text()))
}

func (f resultFile) remove() { _ = os.Remove(string(f)) } // it usually does not exist

// outcome applies the file of a command that exited with 0, and returns the handler's error. An invalid file fails the
// job, because DONE would end a job that was meant to run again.
func (f resultFile) outcome(claim *client.Claim) error {
	text, err := f.read()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return invalidResult(err)
	}
	words := strings.Fields(text)
	refund := len(words) == 3 && words[0] == "snooze" && words[2] == "refund"
	if refund {
		words = words[:2]
	}
	if len(words) != 2 || (words[0] != "snooze" && words[0] != "next-run") {
		return invalidResult(fmt.Errorf(`expected one line, "snooze WHEN", "snooze WHEN refund" or "next-run WHEN"; got %q`, text))
	}
	next, err := parseNextRun(words[1])
	if err != nil {
		return invalidResult(err)
	}
	if words[0] == "snooze" {
		return client.Snooze{Delay: next.delay, Until: next.at, Refund: refund}
	}
	if next.at.IsZero() {
		return nextrun.After(next.delay)
	}
	claim.SetNextRun(next.at)
	return nil
}

func (f resultFile) read() (string, error) {
	file, err := os.Open(string(f))
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(file, maxResultBytes))
	return string(text), err
}

func invalidResult(err error) error {
	return client.Failure{Code: "invalid_result_file", Err: fmt.Errorf("ADMIT_RESULT_FILE: %w", err)}
}
