package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

const noLeaderHint = `a leader needs a majority of the voters: start the stopped nodes or, if a majority is lost for good, see "admitd recover --help"
if the nodes are running, check the network, and their logs for expired peer certificates`

// redirectOffline makes "cluster recover" and "cluster restore" point the user to admitd, which has
// those commands. Otherwise admitctl could suggest the closest spelling, "remove".
func redirectOffline(group *cobra.Command) *cobra.Command {
	unknown := group.RunE
	group.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && (args[0] == "recover" || args[0] == "restore") {
			return &cli.UsageError{Problem: fmt.Sprintf(`unknown command %q; run "admitd %s" on a stopped node`, args[0], args[0])}
		}
		return unknown(cmd, args)
	}
	return group
}
