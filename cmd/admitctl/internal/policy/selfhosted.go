package policy

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

func (a *app) selfHostedInitCommand() *cobra.Command {
	var pool string
	var slots int64
	cmd := &cobra.Command{
		Use:   "self-hosted",
		Short: "Write a policy for your own model servers",
		Long: `Print a policy that shares model servers, such as vLLM or llama.cpp, by slot
time. Requests with the category "batch" wait for the others.

Without --slots, admit finds out how many calls the servers can run at once.
Start the proxy with --first-byte-target, so that it sees when they queue.

In the proxy's targets, give each server self_hosted: true, max_calls and
idle_timeout, so that one that hangs does not block the others.`,
		Example: "  admitctl policy init self-hosted > models.yaml",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().StringVar(&pool, "pool", "self-hosted", "name of the pool")
	cmd.Flags().Int64Var(&slots, "slots", 0, "calls that all servers together run at once (default: adaptive)")
	cmd.RunE = a.Does(func(_ context.Context, cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("slots") && slots < 1 {
			return &cli.UsageError{Problem: fmt.Sprintf("--slots: expected 1 or more, got %d; omit it for an adaptive limit", slots)}
		}
		return a.printStarter(selfHostedPolicy(pool, slots))
	})
	return cmd
}

func selfHostedPolicy(pool string, slots int64) string {
	limit := fmt.Sprintf("max_active: %d  # the slots of all servers", slots)
	if slots == 0 {
		limit = `max_active: 1000
  buckets:
  # The limit starts at min, so raise that to what the servers can surely run at once.
  # For servers that queue, start the proxy with --first-byte-target.
  - {name: slots, scope: POOL, concurrent: true, charge: PERMIT, capacity: 1000, adaptive: {min: 2}}`
	}
	return fmt.Sprintf(`# For admitd proxy --provider openai, in front of your own model servers.
# So that one that hangs does not keep the slots, list each in the proxy's targets like this:
# {url: "http://replica:8080", self_hosted: true, max_calls: 64, idle_timeout: 2m}
pools:
- name: %s
  fairness: {unit: TIME}  # tenants share slot time, by weight
  usage: {by: [model]}  # for admitctl usage; add user to tell a tenant's users apart
  %s
  lanes: [{name: interactive}, {name: batch}]
  categories: {interactive: interactive, batch: batch}
  tenants:
    defaults: {lane: interactive}  # for a request without a category
    # To give a tenant a larger share, or to make all its work batch work:
    # overrides:
    # - {id: acme, weight: 3}
    # - {id: evals, lane: batch}
`, yamlName(pool), limit)
}
