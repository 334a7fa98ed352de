package main

import (
	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
)

const aboutLog = `Print the Raft log of a stopped node as JSON lines. Each line is one log entry: its
index, its Raft term, the cluster time t and wall time w in nanoseconds, and its
operations in order, keyed by name.

Entries compacted into a snapshot are not printed. In a cluster, the last entries may
be uncommitted if they were never replicated.`

func newLogCommand() *cobra.Command {
	var dir string
	var from uint64
	cmd := &cobra.Command{
		Use:     "log",
		Short:   "Print the log of a stopped node",
		Long:    aboutLog,
		Example: `  admitd log --data /var/lib/admit --from 1000 | jq -c 'select(.ops[].Release)'`,
		Args:    noArgs,
	}
	cmd.Flags().StringVar(&dir, "data", config.DefaultConfig().Data, "data `directory` of the stopped node")
	cmd.Flags().Uint64Var(&from, "from", 0, "first log `index` to print")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return keepingOwner(dir, cmd.ErrOrStderr(), func() error {
			return node.WriteLog(cmd.OutOrStdout(), dir, from)
		})
	}
	return cmd
}
