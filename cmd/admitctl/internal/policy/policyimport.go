package policy

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/envoyimport"
	"github.com/admitd/admit/internal/policy"
)

func (a *app) policyImportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "import",
		Short:   "Convert another service's configuration to a policy",
		Example: "  admitctl policy import envoy-ratelimit ratelimit.yaml > imported.yaml",
	}
	cmd.AddCommand(a.policyImportEnvoyCommand())
	return cli.Group(cmd)
}

func (a *app) policyImportEnvoyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "envoy-ratelimit FILE...",
		Short: "Convert an envoyproxy/ratelimit configuration to a policy",
		Long: `Convert envoyproxy/ratelimit configuration to a policy and print it. FILE is a
file, a directory or "-" for stdin. A file can have several documents and
Kubernetes ConfigMaps. Each domain becomes a pool. Unsupported settings are
reported on stderr with line and column. If a limit would behave differently,
the policy is still printed but the exit code is 1.`,
		Example: `  admitctl policy import envoy-ratelimit config/ > imported.yaml
  admitctl policy import envoy-ratelimit - < ratelimit.yaml`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.Does(func(_ context.Context, _ *cobra.Command, args []string) error {
			got, err := envoyimport.Read(a.importFiles(args))
			if err != nil {
				return err
			}
			file, err := cli.ToYAML(got.Policy)
			if err != nil {
				return err
			}
			if len(file) > policy.MaxFileBytes {
				return fmt.Errorf("the policy would have %d bytes, and a policy file has at most %d: import fewer descriptors",
					len(file), policy.MaxFileBytes)
			}
			for _, f := range slices.Concat(got.Lost, got.Notes) {
				a.Say("%s", f)
			}
			if got.Omitted > 0 {
				a.Say("and %d more", got.Omitted)
			}
			if err := a.Print(got.Policy, func(w io.Writer) { _, _ = w.Write(file) }); err != nil {
				return err
			}
			if len(got.Lost) > 0 {
				return &cli.CodeError{Code: cli.ExitFailure}
			}
			return nil
		}),
	}
}
