package policy

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

func (a *app) simulateCommand() *cobra.Command {
	var policyFile, workloadFile string
	var shown reportFlags
	cmd := &cobra.Command{
		Use:   "simulate -f POLICY -w WORKLOAD",
		Short: "Simulate a workload against a policy, offline",
		Long: `Simulate a workload against a policy, offline and in virtual time, using the
production decision engine. Reports each tenant's share compared with its
weight, the wait of each attempt, the time from first due to done, shed requests
by reason, and idle slot time. Prints failed expectations to stderr and exits
with 1 if there are any.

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
		RunE: a.Does(func(ctx context.Context, _ *cobra.Command, _ []string) error {
			if policyFile == "-" && workloadFile == "-" {
				return &cli.UsageError{Problem: "only one of the files can be read from standard input"}
			}
			if err := shown.check(); err != nil {
				return err
			}
			w, err := a.readWorkload(policyFile, workloadFile)
			if err != nil {
				return err
			}
			w.Charts = shown.html != ""
			report, err := a.runWorkload(ctx, w, shown.top)
			if err != nil {
				return err
			}
			return a.printSimulation(w.Name, report, shown.html)
		}),
	}
	flags := cmd.Flags()
	flags.StringVarP(&policyFile, "file", "f", "", "the policy `file`, or - for standard input")
	flags.StringVarP(&workloadFile, "workload", "w", "", "the workload `file`, or - for standard input")
	shown.bind(cmd)
	for _, name := range []string{"file", "workload"} {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err) // programming error: the flag does not exist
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
	for _, pool := range core.Pools {
		for _, lane := range pool.Lanes {
			if lane.Batch.Size > 0 && !lane.Batch.Shared {
				a.Say("warning: simulated workers claim only shared batches, so lane %s of pool %s makes a call for each job, and is slower than in a cluster", lane.Name, pool.Name)
			}
		}
	}
	return simulate.Parse(cli.ShownName(workloadFile), data, core)
}
