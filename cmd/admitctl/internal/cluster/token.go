package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/auth/tokens"
)

func (a *app) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create bearer tokens for client authentication",
	}
	cmd.AddCommand(a.tokenNewCommand())
	return cli.Group(cmd)
}

func (a *app) tokenNewCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "new NAME",
		Short: "Create a bearer token",
		Long: `Create a bearer token and print it. It cannot be shown again. Its name and
SHA-256 hash are appended to --file, which is created if needed; use that file
as each node's tokens_file. To revoke a token, delete its line and restart the
nodes.`,
		Example: "  admitctl token new mailer --file tokens",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&file, "file", "tokens", "`file` to append the token's hash to (the nodes' tokens_file)")
	cmd.RunE = a.Does(func(_ context.Context, _ *cobra.Command, args []string) error {
		if err := tokens.CheckName(args[0]); err != nil {
			return &cli.UsageError{Problem: err.Error()}
		}
		token := tokens.New()
		if err := appendLine(file, tokens.Line(args[0], token)); err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, token)
		return nil
	})
	return cmd
}

func appendLine(file, line string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("add the token: %w", err)
	}
	_, err = f.WriteString(line)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("add the token: %w", err)
	}
	return nil
}
