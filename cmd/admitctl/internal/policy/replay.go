package policy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
)

// longestWait is the maximum --max-wait. A workload's max_wait has the same limit.
const longestWait = 24 * time.Hour

type replayFlags struct {
	reportFlags
	policy, baseline, workload, tenants string
	timeZone, dateOrder                 string
	maxWait                             time.Duration
	read                                recording.Options
	tenantFormat                        bulk.Format
}

func (a *app) replayCommand() *cobra.Command {
	var f replayFlags
	cmd := &cobra.Command{
		Use:   "replay --file POLICY FILE...",
		Short: "Try a policy on recorded traffic, offline",
		Long: `Run recorded requests through the production decision engine, offline and in
virtual time, and report whom the policy would have refused or delayed.

Each FILE is CSV, JSON Lines, or a log of nginx, Apache, Caddy, Traefik, Envoy,
HAProxy, AWS's Application Load Balancer, CloudFront, IIS or admitd proxy. For
other text, pass --pattern. It can be gzipped, and - is standard input. A row has
a time, and can have the fields tenant, category, cost, actual_cost, duration,
costs.METER, actual_costs.METER and keys.NAME. Columns with those names need no
flags. How each file was read is printed to stderr.

For a policy with gateway rules, pass --descriptors. Behind N proxies, pass
--column tenant=address:COLUMN:N to find the client in a list of addresses.

Exits with 1 if an expectation of the workload fails.`,
		Example: "  admitctl replay -f policy.yaml calls.csv --pool email --column tenant=team --html report.html",
		Args:    cobra.MinimumNArgs(1),
		RunE: a.Does(func(ctx context.Context, _ *cobra.Command, files []string) error {
			if err := f.complete(files); err != nil {
				return err
			}
			return a.replay(ctx, &f, files)
		}),
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.policy, "file", "f", "", "the policy `file`")
	flags.StringVar(&f.read.Pool, "pool", "", "the pool that gets the requests (default: the policy's only one)")
	flags.StringVar(&f.baseline, "baseline", "", "another policy `file`, to show who gains and who loses against it")
	flags.StringVarP(&f.workload, "workload", "w", "", "a workload `file` with more streams, or expectations")
	flags.StringVar(&f.tenants, "tenants", "", "a tenant `file` with plans and overrides, as for \"tenant set\"")
	flags.StringSliceVar(&f.tenantFormat.IgnoredColumns, "ignore-columns", nil, "columns of the tenant file to skip, as `NAME,...`")
	flags.DurationVar(&f.maxWait, "max-wait", 0, "how long a request may wait, up to 24h (default: refuse at once)")
	flags.StringArrayVar(&f.read.Columns, "column", nil, "read a field from a column or a sum of columns, as `[FILE:]FIELD=COLUMN[+COLUMN]`; repeatable")
	flags.StringArrayVar(&f.read.Set, "set", nil, "give a field one value in every row, as `[FILE:]FIELD=VALUE`; repeatable")
	flags.StringVar(&f.read.Descriptors, "descriptors", "", "apply the pool's gateway rules to descriptors from columns, as `KEY=SOURCE:COLUMN,.../...`, like forward auth's URL")
	flags.StringVar(&f.read.Pattern, "pattern", "", "a `regexp` whose named groups are the columns of each line")
	flags.StringVar(&f.read.TimeIs, "time-is", "", "whether a time is a request's start or its end, where the format does not tell (default: start)")
	flags.StringVar(&f.timeZone, "time-zone", "", "the zone of times without one, such as UTC or Europe/Berlin")
	flags.StringVar(&f.dateOrder, "date-order", "", "how to read dates such as 01/02/2030: dmy or mdy")
	flags.BoolVar(&f.read.SkipBadRows, "skip-bad-rows", false, "report invalid rows and leave them out, instead of stopping")
	f.bind(cmd)
	if err := cmd.MarkFlagRequired("file"); err != nil {
		panic(err) // programming error: the flag does not exist
	}
	return cmd
}

// complete validates the flags, and parses --time-zone and --date-order.
func (f *replayFlags) complete(files []string) (err error) {
	inputs := append([]string{f.policy, f.baseline, f.workload, f.tenants}, files...)
	f.read.Time, err = cli.TimeFormat(f.timeZone, f.dateOrder)
	switch {
	case err != nil:
		return &cli.UsageError{Problem: err.Error()}
	case f.maxWait < 0 || f.maxWait > longestWait:
		return &cli.UsageError{Problem: fmt.Sprintf("--max-wait: expected 0s to 24h, got %s", f.maxWait)}
	case f.maxWait > 0 && f.read.Descriptors != "":
		return &cli.UsageError{Problem: "--max-wait: a gateway's requests never wait; remove it, or --descriptors"}
	case !slices.Contains([]string{"", recording.TimeIsStart, recording.TimeIsEnd}, f.read.TimeIs):
		return &cli.UsageError{Problem: fmt.Sprintf("--time-is: expected start or end, got %q", f.read.TimeIs)}
	case len(slices.DeleteFunc(inputs, func(name string) bool { return name != "-" })) > 1:
		return &cli.UsageError{Problem: "only one of the files can be read from standard input"}
	}
	return f.check()
}

func (a *app) replay(ctx context.Context, f *replayFlags, files []string) error {
	workloads, err := a.readReplay(ctx, f, files)
	if err != nil {
		return err
	}
	var report *simulate.Report
	for _, w := range workloads {
		next, err := a.runWorkload(ctx, w, f.top)
		switch {
		case err != nil:
			return err
		case report == nil:
			report = next
		default:
			report.CompareWith(next, f.top)
		}
	}
	return a.printSimulation(workloads[0].Name, report, f.html)
}
