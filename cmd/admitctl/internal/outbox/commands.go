package outbox

import (
	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

// Commands returns the package's top-level commands.
func Commands(*cli.App) []*cobra.Command { return nil }
