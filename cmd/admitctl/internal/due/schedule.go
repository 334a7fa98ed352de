package due

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// scheduleBatch is the maximum number of jobs in one Schedule call.
const scheduleBatch = 1000

// scheduleFlags describe one job or, with --file, the defaults for the jobs in the file.
type scheduleFlags struct {
	spec  admitv1.EntrySpec
	dueIn time.Duration
	dueAt string
	// every and cadence make the job recur.
	every      time.Duration
	cadence    string
	file       string
	requestID  string
	cost       int64
	deadlineIn time.Duration
	deadlineAt string
	timeZone   string
	dateOrder  string
	format     bulk.Format
	restart    bool
	resume     bool
	maxHold    time.Duration
	catchUp    string
	rerun      bool
}

func (a *app) dueScheduleCommand() *cobra.Command {
	var f scheduleFlags
	cmd := &cobra.Command{
		Use:   "schedule POOL {--tenant TENANT --key KEY | -f FILE}",
		Short: "Schedule a job, or many from a file",
		Long: `Schedule one job from flags, or many from a file ("-" for stdin). The file is
JSON Lines, or CSV with a header row. Both use the fields of the API's EntrySpec:

  {"tenant": "acme", "key": "welcome-1", "category": "newsletter", "due_in": "10m"}

  tenant,key,due_at
  acme,welcome-2,2030-01-31 12:00Z

A job runs after every call: if its key is running, it runs once more afterwards,
and a dead letter is queued again. An equal job that is queued or recurring stays
unchanged. With --rerun=false, so does one that is running or dead.

With a file, --tenant, --category, --route, --group, --max-attempts, --cost,
--costs (per meter), --lock, --keys (per key), --max-hold, --catch-up,
--rerun=false and the deadline flags set defaults; --dedupe, --rerun and --ordered
apply to every line. The whole file is checked first, and then sent in order, in
batches of 1000. JSON Lines can have up to 4 GiB and 10,000,000 jobs; large files
need temporary space in $TMPDIR. CSV can have up to 64 MiB and 1,000,000 jobs.

If any job is refused, the command exits with 3 (shed) or 1. Run it again on the
same machine within 20 hours: it skips the accepted jobs, unless you pass --restart.

Otherwise, sending a file again repeats its running, finished and dead jobs. To
prevent that, pass --dedupe or the same --request-id both times.

A job that is still queued at its deadline is dead-lettered without spending
a token.

--every is an interval and not cron: it knows no time zone or calendar. After
missed runs, the oldest 64 run, or only the newest with --catch-up LATEST.`,
		Example: `  admitctl jobs schedule email --tenant acme --key welcome-1 --category newsletter --in 10m
  admitctl jobs schedule email --tenant acme --key nightly-digest --every 24h --catch-up LATEST
  admitctl jobs schedule email --tenant acme --key receipt-7 --lock order-7 --ordered --max-hold 5m
  admitctl jobs schedule email -f campaign.jsonl`,
		Args: cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.spec.Tenant, "tenant", "", "tenant ID (required with --key)")
	flags.StringVar(&f.spec.Key, "key", "", "job key, unique within the pool and tenant")
	flags.StringVar(&f.spec.Category, "category", "", "work category, which the policy maps to a lane")
	flags.StringVar(&f.spec.Route, "route", "", "the tenant's sub-queue")
	flags.StringVar(&f.spec.Group, "group", "", "the run or campaign that the job belongs to")
	flags.Int32Var(&f.spec.MaxAttempts, "max-attempts", 0, "attempts before the job is dead-lettered (default: the policy's retry setting)")
	flags.DurationVar(&f.dueIn, "in", 0, "delay until the job is due (default: due now)")
	flags.StringVar(&f.dueAt, "at", "", "due time, such as 2030-01-31T12:00:00Z")
	flags.DurationVar(&f.every, "every", 0, "repeat at this fixed interval from the due time, 1s to 8784h")
	flags.StringVar(&f.cadence, "cadence", "", "repeat using the pool's cadence with this name")
	flags.StringVar(&f.catchUp, "catch-up", "", "with --every: which missed runs to make up, OLDEST (up to 64; the default) or LATEST (one)")
	flags.StringVar(&f.spec.LockKey, "lock", "", "lock key; at most lock_max_active of the tenant's claims and permits can hold it")
	flags.BoolVar(&f.spec.Ordered, "ordered", false, "with a lock key: run after its earlier ordered jobs have finished")
	flags.StringToStringVar(&f.spec.Keys, "keys", nil, "values for the pool's KEY buckets, as `KEY=VALUE,...`")
	flags.DurationVar(&f.maxHold, "max-hold", 0, "longest time for one attempt, 1s to 366d (default: the pool's max_hold)")
	flags.StringVarP(&f.file, "file", "f", "", "JSON Lines or CSV file of jobs, or - for stdin")
	flags.StringVar(&f.timeZone, "time-zone", "", "time zone of times that have none, such as UTC, Europe/Berlin or Local")
	flags.StringVar(&f.dateOrder, "date-order", "", "how to read dates such as 01/02/2030: dmy or mdy")
	flags.StringSliceVar(&f.format.IgnoredColumns, "ignore-columns", nil, "CSV columns to skip, as `NAME,...`")
	flags.BoolVar(&f.restart, "restart", false, "send the whole file, including jobs that an earlier failed run got accepted")
	flags.BoolVar(&f.resume, "resume", false, "after a move or a restore, skip the jobs that an earlier failed run got accepted")
	flags.Int64Var(&f.cost, "cost", 1, "tokens that each claim takes from each bucket that charges COST, 1 to 2^53")
	flags.StringToInt64Var(&f.spec.Costs, "costs", nil, "costs by meter, as `METER=N,...`; other meters are charged --cost")
	cli.AddMoneyFlag(cmd, "money", "costs", "cost in the meter money")
	flags.DurationVar(&f.deadlineIn, "deadline-in", 0, "deadline as a delay after the due time, 1ms to 8784h (default: none)")
	flags.StringVar(&f.deadlineAt, "deadline-at", "", "deadline as a time, such as 2030-01-31T12:05:00Z")
	flags.BoolVar(&f.spec.Dedupe, "dedupe", false, "skip a key that is running, or finished with --dedupe within the pool's done_retention")
	flags.BoolVar(&f.rerun, "rerun", true, "run the job again if an equal one is running or dead; off with --dedupe")
	flags.StringVar(&f.requestID, "request-id", "", "idempotency key: repeating the command within 10 minutes creates no duplicates")
	cli.AllowEmpty(cmd, "route", "group") // "admitctl work" sets ADMIT_ROUTE and ADMIT_GROUP even if they are empty
	cli.Complete(cmd, "catch-up", "OLDEST", "LATEST")
	cmd.MarkFlagsMutuallyExclusive("dedupe", "every", "cadence")
	cmd.MarkFlagsMutuallyExclusive("in", "at", "file")
	cmd.MarkFlagsMutuallyExclusive("every", "cadence", "file")
	cmd.MarkFlagsMutuallyExclusive("deadline-in", "deadline-at", "every", "cadence")
	cmd.MarkFlagsMutuallyExclusive("key", "file")
	cmd.MarkFlagsMutuallyExclusive("restart", "resume")
	cmd.MarkFlagsOneRequired("key", "file")
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := f.resolve(cmd); err != nil {
			return err
		}
		if f.file != "" {
			return a.scheduleFile(ctx, args[0], &f)
		}
		c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
		if err != nil {
			return err
		}
		defer c.Close()
		results, shedding, err := a.sendBatch(ctx, c, args[0], f.requestID, []namedEntry{{spec: &f.spec}})
		if err != nil {
			return err
		}
		return a.printScheduled(&admitv1.ScheduleResponse{Results: results, Shedding: shedding})
	})
	return cmd
}

// resolve fills in f.spec and f.format from the flags that need parsing.
func (f *scheduleFlags) resolve(cmd *cobra.Command) (err error) {
	if f.format.Time, err = cli.TimeFormat(f.timeZone, f.dateOrder); err != nil {
		return &cli.UsageError{Problem: err.Error()}
	}
	if cmd.Flags().Changed("rerun") {
		f.spec.Rerun = &f.rerun
	}
	if f.spec.GetRerun() && f.spec.GetDedupe() {
		return &cli.UsageError{Problem: "--dedupe: cannot be combined with --rerun; pass only one"}
	}
	if cmd.Flags().Changed("cost") {
		f.spec.Cost = &f.cost
	}
	if cmd.Flags().Changed("max-hold") {
		f.spec.MaxHold = durationpb.New(f.maxHold)
	}
	if cmd.Flags().Changed("catch-up") {
		n, err := bulk.Enum(f.spec.CatchUp.Descriptor(), f.catchUp)
		if err != nil {
			return &cli.UsageError{Problem: fmt.Sprintf("--catch-up: %v", bulk.ValueError(err, f.catchUp))}
		}
		f.spec.CatchUp = admitv1.CatchUp(n)
	}
	switch {
	case cmd.Flags().Changed("deadline-at"):
		t, err := f.parseTime("--deadline-at", f.deadlineAt)
		if err != nil {
			return err
		}
		f.spec.Deadline = &admitv1.EntrySpec_DeadlineAt{DeadlineAt: t}
	case cmd.Flags().Changed("deadline-in"):
		f.spec.Deadline = &admitv1.EntrySpec_DeadlineIn{DeadlineIn: durationpb.New(f.deadlineIn)}
	}
	if f.file != "" {
		return nil
	}
	if f.spec.Tenant == "" {
		return &cli.UsageError{Problem: "--key needs --tenant"}
	}
	switch {
	case cmd.Flags().Changed("every"):
		f.spec.Recurrence = &admitv1.EntrySpec_Every{Every: durationpb.New(f.every)}
	case f.cadence != "":
		f.spec.Recurrence = &admitv1.EntrySpec_Cadence{Cadence: f.cadence}
	}
	switch {
	case f.dueAt != "":
		t, err := f.parseTime("--at", f.dueAt)
		if err != nil {
			return err
		}
		f.spec.Due = &admitv1.EntrySpec_DueAt{DueAt: t}
	case cmd.Flags().Changed("in"):
		f.spec.Due = &admitv1.EntrySpec_DueIn{DueIn: durationpb.New(f.dueIn)}
	}
	return nil
}

func (f *scheduleFlags) parseTime(flag, text string) (*timestamppb.Timestamp, error) {
	t, err := f.format.Time.Parse(text)
	if err != nil {
		return nil, &cli.UsageError{Problem: fmt.Sprintf("%s: %v", flag, bulk.ValueError(err, text))}
	}
	return timestamppb.New(t), nil
}

// sendBatch schedules a batch in one call, and prints a line for each job that was shed or
// rejected, or will not run.
func (a *app) sendBatch(
	ctx context.Context, c *client.Client, pool, requestID string, batch []namedEntry,
) ([]*admitv1.ScheduleResult, *admitv1.Shedding, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	req := &admitv1.ScheduleRequest{Pool: pool, RequestId: requestID, Entries: make([]*admitv1.EntrySpec, len(batch))}
	for i, e := range batch {
		req.Entries[i] = e.spec
	}
	resp, err := c.Schedule(ctx, req)
	if err != nil && !errors.As(err, new(*client.ScheduleError)) { // refusals are printed below
		return nil, nil, inFile(err, batch)
	}
	if n := len(resp.GetResults()); n != len(batch) {
		return nil, nil, fmt.Errorf("the node returned %d results for %d jobs", n, len(batch))
	}
	for i, r := range resp.GetResults() {
		if r.GetDead() {
			a.Say("%swill not run: the job is a dead letter, costs too much or is past its deadline; redrive it, or use a lower cost or a later deadline", batch[i].where)
		}
		switch r.GetStatus() {
		case admitv1.ScheduleResult_STATUS_SHED:
			a.Say("%sshed: %s", batch[i].where, cli.APIName(r.GetReason(), "REASON_"))
		case admitv1.ScheduleResult_STATUS_ERROR:
			a.Say("%s%s (%s)", batch[i].where, r.GetError().GetMessage(), r.GetError().GetReason())
		}
	}
	return resp.GetResults(), resp.GetShedding(), nil
}

func (a *app) printScheduled(all *admitv1.ScheduleResponse) error {
	byStatus, replayed := map[admitv1.ScheduleResult_Status]int{}, 0
	for _, r := range all.GetResults() {
		byStatus[r.GetStatus()]++
		if r.GetReplayed() {
			replayed++
		}
	}
	full := slices.IndexFunc(all.GetResults(), func(r *admitv1.ScheduleResult) bool { return r.GetReason() == admitv1.Reason_REASON_QUEUE_FULL })
	if full >= 0 && all.Results[full].GetError() != nil {
		a.Say("%s", all.Results[full].GetError().GetMessage())
	} else if full >= 0 {
		a.Say("the queue is full: let it drain, or raise limits.entries_per_tenant or limits.entries in the pool's policy; " +
			"lanes below the highest can use 90%% of each, and admitctl health shows their use")
	}
	err := a.Print(all, func(w io.Writer) {
		var parts []string
		for status := admitv1.ScheduleResult_STATUS_SCHEDULED; status <= admitv1.ScheduleResult_STATUS_RERUN; status++ {
			if n := byStatus[status]; n > 0 {
				parts = append(parts, fmt.Sprintf("%d %s", n, strings.ToLower(cli.APIName(status, "STATUS_"))))
			}
		}
		if len(parts) == 0 {
			parts = []string{"no jobs"}
		}
		summary := strings.Join(parts, ", ")
		if replayed > 0 {
			summary += fmt.Sprintf(" (%d replayed)", replayed)
		}
		fmt.Fprintln(w, summary)
	})
	switch {
	case err != nil:
		return err
	case byStatus[admitv1.ScheduleResult_STATUS_ERROR] > 0:
		return &cli.CodeError{Code: cli.ExitFailure}
	case byStatus[admitv1.ScheduleResult_STATUS_SHED] > 0:
		return &cli.CodeError{Code: cli.ExitShed}
	}
	return nil
}
