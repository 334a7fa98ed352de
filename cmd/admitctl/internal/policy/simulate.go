package policy

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/simulate"
)

// topTenants is how many tenants of a pool are listed unless told otherwise.
const topTenants = 20

func (a *app) simulateCommand() *cobra.Command {
	var policyFile, workloadFile string
	var top int
	cmd := &cobra.Command{
		Use:   "simulate -f POLICY -w WORKLOAD",
		Short: "Simulate a workload against a policy, offline",
		Long: `Simulate a workload against a policy, offline and in virtual time, using the
production decision engine. Reports each tenant's share compared with its
weight, wait times, shed requests by reason, and idle slot time. Prints failed
expectations to stderr and exits with 1 if there are any.

  duration: 10s
  seed: 1
  streams:
  - {name: mail, tenant: acme, arrivals: {poisson: {rate: 20}}, work: {exponential: 100ms}}
  workers:
  - {name: senders, kind: long_poll, count: 4}
  expect:
  - wait_p99: {stream: mail, at_most: 1s}`,
		Example: "  admitctl simulate -f policy.yaml -w workload.yaml",
		Args:    cobra.NoArgs,
		RunE: a.Does(func(context.Context, *cobra.Command, []string) error {
			if policyFile == "-" && workloadFile == "-" {
				return &cli.UsageError{Problem: "only one of the files can be read from standard input"}
			}
			w, err := a.readWorkload(policyFile, workloadFile)
			if err != nil {
				return err
			}
			bar := a.NewProgress()
			w.Watch = func(at time.Duration) {
				bar.At(float64(at)/float64(w.Duration), fmt.Sprintf("%s of %s", at.Round(time.Second), w.Duration))
			}
			report, err := w.Run(top)
			bar.End()
			if err != nil {
				return err
			}
			return a.printSimulation(w.Name, report)
		}),
	}
	flags := cmd.Flags()
	flags.StringVarP(&policyFile, "file", "f", "", "the policy `file`, or - for standard input")
	flags.StringVarP(&workloadFile, "workload", "w", "", "the workload `file`, or - for standard input")
	flags.IntVarP(&top, "top", "n", topTenants, "how many tenants to list in each pool; the others are summed")
	for _, name := range []string{"file", "workload"} {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err) // the flag does not exist: a slip in this program
		}
	}
	return cmd
}

func (a *app) readWorkload(policyFile, workloadFile string) (*simulate.Workload, error) {
	data, err := a.readFile(policyFile)
	if err != nil {
		return nil, err
	}
	_, core, err := policy.Load(cli.ShownName(policyFile), data)
	if err != nil {
		return nil, err
	}
	if data, err = input.ReadArg(workloadFile, a.Stdin, policy.MaxTestBytes); err != nil {
		return nil, err
	}
	return simulate.Parse(cli.ShownName(workloadFile), data, core)
}

func (a *app) printSimulation(name string, report *simulate.Report) error {
	var err error
	switch a.Output {
	case cli.OutputJSON:
		enc := json.NewEncoder(cli.JSONWriter(a.Stdout))
		enc.SetIndent("", "  ")
		err = enc.Encode(report)
	case cli.OutputYAML:
		err = yaml.NewEncoder(a.Stdout).Encode(report)
	default:
		err = report.WriteText(cli.TextWriter(a.Stdout))
	}
	breaches := report.Breaches()
	for _, c := range breaches {
		a.Say("%s:%d: %s", name, c.Line, c)
	}
	if err == nil && len(breaches) > 0 {
		return &cli.CodeError{Code: cli.ExitFailure}
	}
	return err
}
