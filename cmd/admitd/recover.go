package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitd/internal/node"
)

const aboutRecover = `Make a stopped node the first node of a new cluster, after a majority of nodes is
permanently lost or a log entry crashes every node. Changes that never reached this node
are lost. Permits are dropped, and claimed jobs return to the queue. The old data is
kept in a subdirectory, and an interrupted recovery is safe to repeat.

Stop all nodes first. Recover one node only, and start the others with empty data
directories: old members cannot rejoin. Fences restart from the current time, so the
clock must be correct.

Never start one member from an old copy of its data directory instead. That can silently
lose acknowledged writes and repeat fences. See docs/operate/recovery.md.`

func newRecoverCommand() *cobra.Command {
	var o node.RecoverOptions
	cmd := &cobra.Command{
		Use:     "recover --data DIR",
		Short:   "Start a new cluster from a surviving node",
		Long:    aboutRecover,
		Example: "  admitd recover --data /var/lib/admit --dry-run",
		Args:    noArgs,
	}
	cmd.Flags().StringVar(&o.Dir, "data", "", "data `directory` of the stopped node (required)")
	cmd.Flags().Uint64Var(&o.BeforeIndex, "before-index", 0, "discard the log entry at this `index` and all later ones")
	cmd.Flags().Int64Var(&o.MinFence, "min-fence", 0, "lowest `fence` to issue; needed only if a clock is or was wrong")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "report what would be kept and lost, without recovering")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case o.Dir == "":
			return usageError{errors.New("recover needs a data directory: admitd recover --data DIR")}
		case o.MinFence < 0:
			return usageError{fmt.Errorf("--min-fence is %d; it must not be negative", o.MinFence)}
		case o.BeforeIndex == 0 && cmd.Flags().Changed("before-index"):
			return usageError{errors.New("--before-index is 0; give the index of a log entry, or omit the flag to keep all entries")}
		}
		return keepingOwner(o.Dir, cmd.ErrOrStderr(), func() error {
			return node.Recover(cmd.Context(), cmd.OutOrStdout(), o)
		})
	}
	return cmd
}
