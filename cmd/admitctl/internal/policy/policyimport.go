package policy

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/envoy/envoyimport"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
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
		Long: `Convert envoyproxy/ratelimit configuration files ("-" for stdin) to a policy and
print it. Each file becomes a pool named after its domain. Unsupported settings
are reported on stderr with line and column. If a limit would behave
differently, the policy is still printed but the exit code is 1.`,
		Example: "  admitctl policy import envoy-ratelimit config/*.yaml > imported.yaml",
		Args:    cobra.MinimumNArgs(1),
		RunE: a.Does(func(_ context.Context, _ *cobra.Command, args []string) error {
			all, lost := &admitv1.Policy{}, false
			for _, file := range args {
				got, err := a.importEnvoy(file)
				if err != nil {
					return err
				}
				lost = lost || len(got.Lost) > 0
				for _, p := range got.Policy.GetPools() {
					if slices.ContainsFunc(all.GetPools(), func(o *admitv1.Pool) bool { return o.GetName() == p.GetName() }) {
						return fmt.Errorf("%s: domain %s also appears in an earlier file; merge the two files", cli.ShownName(file), p.GetName())
					}
					all.Pools = append(all.Pools, p)
				}
			}
			file, err := cli.ToYAML(all)
			if err != nil {
				return err
			}
			if err := a.Print(all, func(w io.Writer) { _, _ = w.Write(file) }); err != nil {
				return err
			}
			if lost {
				return &cli.CodeError{Code: cli.ExitFailure}
			}
			return nil
		}),
	}
}

// importEnvoy reads a file, and tells what in it has no equal.
func (a *app) importEnvoy(file string) (*envoyimport.Imported, error) {
	data, err := a.readFile(file)
	if err != nil {
		return nil, err
	}
	name := cli.ShownName(file)
	got, err := envoyimport.Read(name, data)
	if err != nil {
		return nil, err
	}
	if told := policy.NewFileError(name, slices.Concat(got.Lost, got.Notes)); told != nil {
		a.Say("%s", told)
	}
	return got, nil
}
