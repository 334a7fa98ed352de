package outbox

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/relay"
)

// Commands returns the package's top-level commands.
func Commands(a *cli.App) []*cobra.Command {
	cmd := cli.Group(&cobra.Command{
		Use:   "outbox",
		Short: "Schedule and publish from a PostgreSQL transaction",
	})
	cmd.AddCommand(schemaCommand(a), relayCommand(a))
	return []*cobra.Command{cmd}
}

func schemaCommand(a *cli.App) *cobra.Command {
	var table tableFlag
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "Print the SQL that creates the outbox table",
		Long: `Print the SQL that creates the outbox table, its indexes and its trigger, for
PostgreSQL 14 or later. It is safe to run again.`,
		Example: "  admitctl outbox schema > outbox.sql",
		Args:    cobra.NoArgs,
		RunE: a.Does(func(context.Context, *cobra.Command, []string) error {
			t, err := table.parse()
			if err != nil {
				return err
			}
			_, err = io.WriteString(a.Stdout, t.Schema())
			return err
		}),
	}
	table.add(cmd)
	return cmd
}

type tableFlag struct{ name string }

func (f *tableFlag) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.name, "table", relay.DefaultTable, "outbox table, as `name` or schema.name; case-sensitive")
}

func (f *tableFlag) parse() (relay.Table, error) {
	t, err := relay.ParseTable(f.name)
	if err != nil {
		return t, &cli.UsageError{Problem: "--table: " + err.Error()}
	}
	return t, nil
}
