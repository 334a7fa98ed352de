package node

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/admitd/admit/raftstore"
)

const timeNote = "That is the time of the last change in the backup, which may have been taken later.\n"

// Restore seeds an empty data directory from a backup file and writes a report to w.
// minFence is a lower bound for the fences (fencing tokens) of new permits, or 0. With pools, it restores only
// those.
func Restore(ctx context.Context, w io.Writer, dir, file string, minFence int64, pools ...string) error {
	res, err := raftstore.RestorePools(ctx, raftstore.SeedConfig{Dir: dir, Now: time.Now(), MinFence: minFence}, file, pools)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	_, err = fmt.Fprintf(w, "restored %s to log index %d of %s\n%s%sStart admitd on this directory. Start any other nodes with empty directories.\n",
		dir, res.Index, res.Time.Format(time.RFC3339), timeNote, seedSummary(res))
	return err
}

func seedSummary(res raftstore.SeedResult) string {
	summary := fmt.Sprintf(`feature level:    %d
policy revision:  %d
entries:          %d
claims requeued:  %d
dead letters:     %d
permits dropped:  %d
first fence:      %d
`, res.FeatureLevel, res.PolicyRevision, res.Jobs, res.Requeued, res.DeadLetters, res.Permits, res.FirstFence)
	if res.Moves > 0 {
		summary += fmt.Sprintf("pools not served: %d (moving or moved; see admitctl health)\n", res.Moves)
	}
	return summary
}
