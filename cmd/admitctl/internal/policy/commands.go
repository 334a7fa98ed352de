package policy

import (
	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{
		a.policyCommand(),
		a.simulateCommand(),
		a.replayCommand(),
	}
}
