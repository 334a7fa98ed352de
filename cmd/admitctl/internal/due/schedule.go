package due

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// scheduleBatch is the most entries that the API takes in one call.
const scheduleBatch = 1000

// scheduleFlags describe one entry, or what the lines of a file leave out.
type scheduleFlags struct {
	spec  admitv1.EntrySpec
	dueIn time.Duration
	dueAt string
	// every and cadence say how the entry comes back.
	every      time.Duration
	cadence    string
	file       string
	requestID  string
	cost       int64
	deadlineIn time.Duration
	deadlineAt string
}

func (a *app) dueScheduleCommand() *cobra.Command {
	var f scheduleFlags
	cmd := &cobra.Command{
		Use:   "schedule POOL {--tenant TENANT --key KEY | -f FILE}",
		Short: "Schedule due work",
		Long: `Schedule one entry from flags, or many from a JSON Lines file ("-" for stdin):

  {"tenant": "acme", "key": "welcome-1", "category": "newsletter", "due_in": "600s"}

Each line is an EntrySpec of the API. With a file, --tenant, --category,
--route, --group, --max-attempts, --cost, --costs (per meter) and the deadline
flags set defaults; --dedupe and --rerun apply to every line. Entries are sent
in order, in batches of 1000.

An entry that is still queued at its deadline is dead-lettered without spending
a token.

Running the command again leaves queued entries unchanged, but schedules
finished ones again. To prevent that, pass --dedupe or the same --request-id
both times.`,
		Example: `  admitctl due schedule email --tenant acme --key welcome-1 --category newsletter --in 10m
  admitctl due schedule email --tenant acme --key nightly-digest --every 24h
  admitctl due schedule email -f campaign.jsonl`,
		Args: cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.spec.Tenant, "tenant", "", "tenant ID (required with --key)")
	flags.StringVar(&f.spec.Key, "key", "", "entry key, unique within the pool and tenant")
	flags.StringVar(&f.spec.Category, "category", "", "work category, which the policy maps to a lane")
	flags.StringVar(&f.spec.Route, "route", "", "the tenant's sub-queue")
	flags.StringVar(&f.spec.Group, "group", "", "the run or campaign that the entry belongs to")
	flags.Int32Var(&f.spec.MaxAttempts, "max-attempts", 0, "attempts before the entry is dead-lettered (default: the pool's setting)")
	flags.DurationVar(&f.dueIn, "in", 0, "delay until the entry is due (default: due now)")
	flags.StringVar(&f.dueAt, "at", "", "due time, such as 2030-01-31T12:00:00Z")
	flags.DurationVar(&f.every, "every", 0, "repeat at this fixed interval from the due time, 1s to 8784h")
	flags.StringVar(&f.cadence, "cadence", "", "repeat using the pool's cadence with this name")
	flags.StringVarP(&f.file, "file", "f", "", "JSON Lines file of entries, or - for stdin")
	flags.Int64Var(&f.cost, "cost", 1, "tokens that each claim takes from each bucket that charges COST, 1 to 2^53")
	flags.StringToInt64Var(&f.spec.Costs, "costs", nil, "costs by meter, as `METER=N,...`; other meters are charged --cost")
	flags.DurationVar(&f.deadlineIn, "deadline-in", 0, "deadline as a delay after the due time, 1ms to 8784h (default: none)")
	flags.StringVar(&f.deadlineAt, "deadline-at", "", "deadline as a time, such as 2030-01-31T12:05:00Z")
	flags.BoolVar(&f.spec.Dedupe, "dedupe", false, "skip a key that is running, or finished with --dedupe within the pool's done_retention")
	flags.BoolVar(&f.spec.Rerun, "rerun", false, "if the key is running, let it finish and then run it once more")
	flags.StringVar(&f.requestID, "request-id", "", "idempotency key: repeating the command within 10 minutes creates no duplicates")
	cmd.MarkFlagsMutuallyExclusive("dedupe", "rerun", "every", "cadence")
	cmd.MarkFlagsMutuallyExclusive("in", "at", "file")
	cmd.MarkFlagsMutuallyExclusive("every", "cadence", "file")
	cmd.MarkFlagsMutuallyExclusive("deadline-in", "deadline-at", "every", "cadence")
	cmd.MarkFlagsMutuallyExclusive("key", "file")
	cmd.MarkFlagsOneRequired("key", "file")
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		entries, err := f.source(a, cmd)
		if err != nil {
			return err
		}
		return a.schedule(ctx, args[0], entries, f.batchID)
	})
	return cmd
}

// batchID returns the request ID of the batch that starts at offset, or "" to generate one.
func (f *scheduleFlags) batchID(offset int) string {
	if f.requestID == "" || f.file == "" {
		return f.requestID
	}
	return fmt.Sprintf("%s/%d", f.requestID, offset)
}

// source returns where the entries come from.
func (f *scheduleFlags) source(a *app, cmd *cobra.Command) (entrySource, error) {
	if cmd.Flags().Changed("cost") {
		f.spec.Cost = &f.cost
	}
	switch {
	case cmd.Flags().Changed("deadline-at"):
		t, err := parseTime("--deadline-at", f.deadlineAt)
		if err != nil {
			return nil, err
		}
		f.spec.Deadline = &admitv1.EntrySpec_DeadlineAt{DeadlineAt: t}
	case cmd.Flags().Changed("deadline-in"):
		f.spec.Deadline = &admitv1.EntrySpec_DeadlineIn{DeadlineIn: durationpb.New(f.deadlineIn)}
	}
	if f.file != "" {
		return a.openEntries(f.file, &f.spec)
	}
	if f.spec.Tenant == "" {
		return nil, &cli.UsageError{Problem: "--key needs --tenant"}
	}
	switch {
	case cmd.Flags().Changed("every"):
		f.spec.Recurrence = &admitv1.EntrySpec_Every{Every: durationpb.New(f.every)}
	case f.cadence != "":
		f.spec.Recurrence = &admitv1.EntrySpec_Cadence{Cadence: f.cadence}
	}
	switch {
	case f.dueAt != "":
		t, err := parseTime("--at", f.dueAt)
		if err != nil {
			return nil, err
		}
		f.spec.Due = &admitv1.EntrySpec_DueAt{DueAt: t}
	case cmd.Flags().Changed("in"):
		f.spec.Due = &admitv1.EntrySpec_DueIn{DueIn: durationpb.New(f.dueIn)}
	}
	return &oneEntry{spec: &f.spec}, nil
}

func parseTime(flag, text string) (*timestamppb.Timestamp, error) {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return nil, &cli.UsageError{Problem: fmt.Sprintf("%s: expected a time such as 2030-01-31T12:00:00Z, got %q", flag, text)}
	}
	return timestamppb.New(t), nil
}

// scheduled counts what became of the entries.
type scheduled struct {
	byStatus map[admitv1.ScheduleResult_Status]int
	replayed int
	all      admitv1.ScheduleResponse
}

// schedule sends the entries in batches.
func (a *app) schedule(ctx context.Context, pool string, entries entrySource, batchID func(offset int) string) error {
	defer entries.close()
	done := scheduled{byStatus: map[admitv1.ScheduleResult_Status]int{}}
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return err
	}
	defer c.Close()
	bar := a.NewProgress()
	defer bar.End()
	for {
		batch, err := entries.next(scheduleBatch)
		if err == nil && len(batch) > 0 {
			err = a.sendBatch(ctx, c, pool, batchID(len(done.all.GetResults())), batch, &done)
		}
		if err != nil {
			if n := len(done.all.GetResults()); n > 0 {
				a.Say("%d entries were sent before the error", n)
			}
			return err
		}
		if len(batch) < scheduleBatch {
			bar.End()
			return a.printScheduled(&done)
		}
		bar.At(entries.read(), fmt.Sprintf("%d entries sent", len(done.all.GetResults())))
	}
}

func (a *app) sendBatch(ctx context.Context, c *client.Client, pool, id string, batch []namedEntry, done *scheduled) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	req := &admitv1.ScheduleRequest{Pool: pool, RequestId: id, Entries: make([]*admitv1.EntrySpec, len(batch))}
	for i, e := range batch {
		req.Entries[i] = e.spec
	}
	if err := cli.RequireLevel2(ctx, c, level2Option(req)); err != nil {
		return err
	}
	resp, err := c.Schedule(ctx, req)
	if err != nil {
		return inFile(err, batch)
	}
	for i, r := range resp.GetResults() {
		done.byStatus[r.GetStatus()]++
		if r.GetReplayed() {
			done.replayed++
		}
		switch r.GetStatus() {
		case admitv1.ScheduleResult_STATUS_SHED:
			a.Say("%sshed: %s", batch[i].where, cli.APIName(r.GetReason(), "REASON_"))
		case admitv1.ScheduleResult_STATUS_ERROR:
			a.Say("%s%s (%s)", batch[i].where, r.GetError().GetMessage(), r.GetError().GetReason())
		}
	}
	done.all.Results = append(done.all.Results, resp.GetResults()...)
	done.all.Shedding = resp.GetShedding()
	return nil
}

func (a *app) printScheduled(done *scheduled) error {
	err := a.Print(&done.all, func(w io.Writer) {
		var parts []string
		for status := admitv1.ScheduleResult_STATUS_SCHEDULED; status <= admitv1.ScheduleResult_STATUS_RERUN; status++ {
			if n := done.byStatus[status]; n > 0 {
				parts = append(parts, fmt.Sprintf("%d %s", n, strings.ToLower(cli.APIName(status, "STATUS_"))))
			}
		}
		if len(parts) == 0 {
			parts = []string{"no entries"}
		}
		summary := strings.Join(parts, ", ")
		if done.replayed > 0 {
			summary += fmt.Sprintf(" (%d replayed)", done.replayed)
		}
		fmt.Fprintln(w, summary)
	})
	switch {
	case err != nil:
		return err
	case done.byStatus[admitv1.ScheduleResult_STATUS_ERROR] > 0:
		return &cli.CodeError{Code: cli.ExitFailure}
	case done.byStatus[admitv1.ScheduleResult_STATUS_SHED] > 0:
		return &cli.CodeError{Code: cli.ExitShed}
	}
	return nil
}
