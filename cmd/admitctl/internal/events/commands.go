package events

import (
	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

type app struct{ *cli.App }

// Commands returns the package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	cmd := a.watchCommand()
	cmd.AddCommand(a.publishCommand(), a.consumersCommand(), a.deleteConsumerCommand())
	return []*cobra.Command{cmd}
}
