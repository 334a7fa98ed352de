package policy

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

// application is a "policy init" template for a program that calls admit directly, without the
// proxy.
type application struct {
	name, short, long string
	limits            []applicationLimit
	// pool returns the YAML of the pool's fields, except its name. limits is keyed by flag name.
	pool func(limits map[string]int64) string
	// plans adds the flags --plan and --subscriptions. If the user gives either, the function planPool writes the
	// pool's fields, instead of the field pool.
	plans bool
}

type applicationLimit struct {
	flag     string
	fallback int64
	help     string
}

// apiRecords is the YAML that starts the pool of "policy init api". It enables the usage ledger and
// events.
const apiRecords = `  usage: {}  # for admitctl usage
  events: {}  # for quotas that are nearly or wholly spent
`

var applications = []application{{
	name:   "api",
	plans:  true,
	short:  "Write a policy that limits each customer of your API",
	long:   "Print a policy for HTTP middleware. Each tenant, such as the owner of an API key,\nhas its own rate and number of requests in flight.\n\nRepeat --plan to give tenants different limits. The first is the default plan.\nMove a tenant with \"admitctl tenant update POOL TENANT --plan NAME\".",
	limits: []applicationLimit{{"rpm", 100, "requests per minute for each tenant"}, {"concurrency", 20, "requests in flight for each tenant"}},
	pool: func(n map[string]int64) string {
		return apiRecords + fmt.Sprintf(`  buckets:
  # For each tenant: a burst of capacity requests, then refill in each period.
  - {name: requests, scope: TENANT, capacity: %d, refill: %[1]d, period: 1m}
  tenants:
    defaults: {max_active: %d}  # requests in flight
`, n["rpm"], n["concurrency"])
	},
}, {
	name:   "jobs",
	short:  "Write a policy for background jobs",
	long:   "Print a policy in which tenants share your workers' time, and jobs with the\ncategory \"urgent\" go first. One tenant can fill at most half of the slots.",
	limits: []applicationLimit{{"slots", 8, "jobs that all workers together run at once"}},
	pool: func(n map[string]int64) string {
		return fmt.Sprintf(`  max_active: %d  # jobs at once, over all workers
  fairness: {unit: TIME}  # tenants share the workers' time
  tenants:
    defaults: {max_active: %d}  # so that one tenant's slow jobs leave room
  lanes: [{name: urgent}, {name: normal, leave_slots: %d}]  # kept for urgent jobs
  categories: {urgent: urgent}  # a job without a category is normal
  max_hold: 1h  # a job that runs for longer is asked to stop
`, n["slots"], (n["slots"]+1)/2, min(n["slots"]-1, 1))
	},
}, {
	name:   "webhooks",
	short:  "Write a policy for delivering webhooks",
	long:   "Print a policy in which each endpoint finds its own concurrency limit, so a slow\none holds up no other, and a dead one is paused. Schedule each delivery with its\nendpoint as the route and as the key \"endpoint\".",
	limits: []applicationLimit{{"slots", 100, "deliveries that all workers together run at once"}},
	pool: func(n map[string]int64) string {
		return fmt.Sprintf(`  max_active: %d  # deliveries at once, over all workers
  fairness: {unit: TIME}  # tenants share the workers' time
  tenants:
    defaults: {max_active: %d}
  buckets:
  # Schedule with route: ID and keys: {endpoint: ID}. An endpoint's limit grows with successes.
  # Report a timeout, a refused connection or a 5xx as FAILED with overloaded, and only a 429 as THROTTLED.
  - {name: per-endpoint, scope: KEY, key: endpoint, concurrent: true, charge: PERMIT, capacity: %d, adaptive: {min: 1}}
  retry: {max_attempts: 12, base: 30s, max: 6h}
  max_pause: 15m  # the longest Retry-After that a receiver can ask for
  stop_at_dead_letter: false  # ordered deliveries continue after one that failed permanently
  max_hold: 1m  # a delivery that runs for longer is asked to stop
  events: {}  # for paused endpoints and dead letters
`, n["slots"], (n["slots"]+1)/2, max(n["slots"]/8, 1))
	},
}}

func (a *app) applicationInitCommand(kind application) *cobra.Command {
	cmd := &cobra.Command{
		Use:     kind.name,
		Short:   kind.short,
		Long:    kind.long,
		Example: fmt.Sprintf("  admitctl policy init %s --%s %d > %[1]s.yaml", kind.name, kind.limits[0].flag, kind.limits[0].fallback),
		Args:    cobra.NoArgs,
	}
	pool := cmd.Flags().String("pool", kind.name, "name of the pool")
	var plans, names []string
	var subscriptions bool
	if kind.plans {
		cmd.Flags().StringArrayVar(&plans, "plan", nil, "a plan's limits, as `NAME:rpm=N,monthly=N,concurrency=N`; repeatable")
		cmd.Flags().BoolVar(&subscriptions, "subscriptions", false, "let your billing code renew the monthly quota, instead of the calendar")
		cmd.Example += "\n  admitctl policy init api --plan free:rpm=60,monthly=1000 --plan pro:rpm=600,monthly=100000,concurrency=50"
	}
	for _, l := range kind.limits {
		cmd.Flags().Int64(l.flag, l.fallback, l.help)
		names = append(names, l.flag)
	}
	cmd.RunE = a.Does(func(_ context.Context, cmd *cobra.Command, _ []string) error {
		limits, err := givenLimits(cmd, names)
		if err != nil {
			return err
		}
		for _, l := range kind.limits {
			limits[l.flag] = cmp.Or(limits[l.flag], l.fallback)
		}
		fields := kind.pool(limits)
		if len(plans) > 0 || subscriptions {
			if fields, err = planPool(plans, limits, subscriptions); err != nil {
				return err
			}
		}
		return a.printStarter("pools:\n- name: " + yamlName(*pool) + "\n" + fields)
	})
	return cmd
}
