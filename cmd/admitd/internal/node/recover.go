package node

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/admitd/admit/raftstore"
)

// RecoverOptions are the flags of `admitd recover`; see raftstore.RecoverConfig.
type RecoverOptions struct {
	Dir         string
	BeforeIndex uint64
	MinFence    int64
	DryRun      bool
}

// Recover turns a stopped node's data directory into the first node of a new cluster, and writes a
// report to w.
func Recover(ctx context.Context, w io.Writer, o RecoverOptions) error {
	res, err := raftstore.Recover(ctx, raftstore.RecoverConfig{
		SeedConfig:  raftstore.SeedConfig{Dir: o.Dir, Now: time.Now(), MinFence: o.MinFence},
		BeforeIndex: o.BeforeIndex, DryRun: o.DryRun,
	})
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	_, err = io.WriteString(w, recoveryReport(o, res))
	return err
}

func recoveryReport(o RecoverOptions, res raftstore.RecoverResult) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	verb, at := "recovered", res.Time.Format(time.RFC3339)
	if o.DryRun {
		verb = "dry run: would recover"
	}
	line("%s %s to log index %d of %s", verb, o.Dir, res.Index, at)
	line("last log entry:   term %d, index %d", res.LastTerm, res.LastIndex)
	b.WriteString(seedSummary(res.SeedResult))
	if o.BeforeIndex > 0 {
		line("Lost: log entries %d to %d.", o.BeforeIndex, res.LastIndex)
	}
	if len(res.Others) > 0 {
		line("May be lost: changes after %s that reached only other nodes.", at)
	}
	line("Scheduled work from lost changes is missing. Work that they finished, and claimed work, runs again.")
	line("Calls that got no response may have taken effect.")
	if o.DryRun {
		return b.String()
	}
	if len(res.Others) > 0 {
		line("Keep these members stopped until their data directories are empty: %s", strings.Join(res.Others, ", "))
	}
	line("Start this node first. Once the cluster is healthy, delete the old data in %s", res.Archive)
	return b.String()
}
