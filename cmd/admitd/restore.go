package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitd/internal/node"
)

const aboutRestore = `Create the first node of a new cluster from a file written by "admitctl cluster backup".
The policy, jobs, dead letters and bucket usage are kept. Permits are dropped, and
claimed jobs return to the queue. Changes made after the backup are lost.

Stop the old cluster first. Restore on one node only, and start the others with empty
data directories. Fences restart from the current time, so the clock must be correct.
See docs/operate/recovery.md.

With --pool, restore only pools that "admitctl move seal" has sealed. The old cluster
then keeps running. See docs/operate/moving-pools.md.`

func newRestoreCommand() *cobra.Command {
	var dir string
	var minFence int64
	var pools []string
	cmd := &cobra.Command{
		Use:     "restore --data DIR FILE",
		Short:   "Create a data directory from a backup",
		Long:    aboutRestore,
		Example: "  admitd restore --data /var/lib/admit admit.backup",
	}
	cmd.Flags().StringVar(&dir, "data", "", "data `directory` to create; must be empty or missing (required)")
	cmd.Flags().Int64Var(&minFence, "min-fence", 0, "lowest `fence` to issue; needed only if a clock is or was wrong")
	cmd.Flags().StringArrayVar(&pools, "pool", nil, "restore only this sealed `pool`; may be repeated")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case dir == "" || len(args) != 1:
			return usageError{errors.New("restore needs a data directory and one backup file: admitd restore --data DIR FILE")}
		case minFence < 0:
			return usageError{fmt.Errorf("--min-fence is %d; it must not be negative", minFence)}
		}
		return keepingOwner(dir, cmd.ErrOrStderr(), func() error {
			return node.Restore(cmd.Context(), cmd.OutOrStdout(), dir, args[0], minFence, pools...)
		})
	}
	return cmd
}
