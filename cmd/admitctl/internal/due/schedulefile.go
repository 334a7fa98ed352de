package due

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// scheduleFile checks the whole file and then sends it in batches.
func (a *app) scheduleFile(ctx context.Context, pool string, f *scheduleFlags) error {
	file := newEntryFile(cli.ShownName(f.file), &f.spec, f.format)
	defer file.Close()
	if err := file.Load(ctx, a.App, f.file); err != nil {
		return err
	}
	if file.Len() == 0 {
		return a.printScheduled(&admitv1.ScheduleResponse{})
	}
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return err
	}
	defer c.Close()

	s := &fileSender{app: a, client: c, pool: pool, requestID: f.requestID, journal: &journal{}, refused: refusedOrders{}}
	cluster := s.clusterID(ctx)
	if f.requestID == "" { // with --request-id every run must send the same batches, so use no journal
		source, err := journalSource(f.file, file)
		if err != nil {
			return err
		}
		name, err := s.findJournal(ctx, source, cluster, f.restart, f.resume)
		if err != nil {
			return err
		}
		s.journal = openJournal(f.restart, name)
	}
	err = s.checkCluster(cluster, f.resume || !s.journal.hadJobs())
	if err == nil {
		err = s.send(ctx, file)
	}
	if err == nil {
		err = s.checkCluster(s.clusterID(ctx), false)
	}
	if s.heldBack > 0 {
		a.Say("%d jobs were not sent, so that none overtakes an ordered job that was shed or rejected", s.heldBack)
	}
	complete := s.accepted == file.Len() && err == nil
	if closeErr := s.journal.close(complete); closeErr != nil && s.accepted > 0 {
		a.Say("cannot keep track of the accepted jobs, so the next run may repeat or skip them: %v", closeErr)
	} else if !complete && s.accepted > 0 && f.requestID == "" {
		a.Say("run the command again to send only the jobs that were not accepted")
	}
	if s.skipped > 0 {
		a.Say("skipped %d jobs that an earlier run got accepted; --restart sends them again", s.skipped)
	}
	if err != nil {
		if n := len(s.all.GetResults()); n > 0 {
			a.Say("%d jobs were sent before the error", n)
		}
		return err
	}
	return a.printScheduled(&s.all)
}

// fileSender sends the jobs of a file, skipping those that the journal records as accepted.
type fileSender struct {
	*app
	client          *client.Client
	pool, requestID string
	journal         *journal

	all                         admitv1.ScheduleResponse
	accepted, skipped, heldBack int
	refused                     refusedOrders
	// stopped, if not nil, is the result reported for all remaining jobs, which are not sent. See stopsAt.
	stopped *admitv1.ScheduleResult
}

// refusedOrders holds, by tenant and lock key, the result of an ordered job that was shed (except as
// NEVER_GRANTABLE), or rejected with stops_order. Ordered jobs with one lock key must run in the order of the
// file, so the later ones are not sent: they could run before the refused job.
type refusedOrders map[[2]string]*admitv1.ScheduleResult

func (s refusedOrders) note(e *admitv1.EntrySpec, r *admitv1.ScheduleResult) {
	if r.GetStopsOrder() || (e.GetOrdered() && r.GetStatus() == admitv1.ScheduleResult_STATUS_SHED && r.GetReason() != admitv1.Reason_REASON_NEVER_GRANTABLE) {
		s[[2]string{e.GetTenant(), e.GetLockKey()}] = r
	}
}

// before returns the result of a refused ordered job that e must run after, or nil.
func (s refusedOrders) before(e *admitv1.EntrySpec) *admitv1.ScheduleResult {
	if !e.GetOrdered() {
		return nil
	}
	return s[[2]string{e.GetTenant(), e.GetLockKey()}]
}

// clusterID returns the cluster's ID from the trailer of a health check. It returns "" for a sidecar or an
// unreachable node, and with --request-id.
func (s *fileSender) clusterID(ctx context.Context) string {
	if s.requestID != "" { // there is no journal
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	var trailer metadata.MD
	_, _ = healthv1.NewHealthClient(s.client.Conn()).Check(ctx, &healthv1.HealthCheckRequest{}, grpc.Trailer(&trailer))
	return strings.Join(trailer.Get("admit-cluster"), "")
}

// checkCluster fails if the cluster's ID differs from the journal's, unless resume is set or id is empty. A
// restored or replaced cluster may have lost accepted jobs, and a script that retries must not silently skip them.
func (s *fileSender) checkCluster(id string, resume bool) error {
	if s.journal.bind(id, resume) {
		return nil
	}
	return errors.New("the pool has moved, or the cluster has been restored, recovered or replaced, since part of this file was sent; " +
		"if the pool lacks those jobs, send the whole file with --restart, and otherwise the rest with --resume")
}

func (s *fileSender) send(ctx context.Context, file *entryFile) error {
	bar := s.NewProgress()
	defer bar.End()
	for batch, err := range file.batches(scheduleBatch) {
		if err != nil {
			return err
		}
		if err := s.sendNew(ctx, batch); err != nil {
			return err
		}
		n := len(s.all.GetResults())
		bar.At(float64(n)/float64(file.Len()), fmt.Sprintf("%d jobs sent", n))
	}
	return nil
}

// sendNew sends the jobs of a batch that are neither in the journal nor held back behind a refused ordered job. It
// appends a result to s.all for every job of the batch.
func (s *fileSender) sendNew(ctx context.Context, batch []namedEntry) error {
	results := make([]*admitv1.ScheduleResult, len(batch))
	var (
		fresh   []namedEntry
		digests []digest
		places  []int
	)
	rest := s.stopsAt(batch)
	for i, e := range batch {
		d, err := digestOf(e.spec)
		if err != nil {
			return err
		}
		if status, ok := s.journal.take(d); ok {
			results[i] = &admitv1.ScheduleResult{Status: status, Replayed: true}
			s.accepted++
			s.skipped++
			continue
		}
		results[i] = cmp.Or(rest, s.refused.before(e.spec))
		if results[i] != nil {
			s.heldBack++
			continue
		}
		fresh, digests, places = append(fresh, e), append(digests, d), append(places, i)
	}
	if len(fresh) > 0 {
		offset := len(s.all.GetResults())
		id := s.journal.requestID(offset, digests)
		if s.requestID != "" {
			id = fmt.Sprintf("%s/%d", s.requestID, offset)
		}
		sent, shedding, err := s.sendBatch(ctx, s.client, s.pool, id, fresh)
		if err != nil {
			return err
		}
		s.accepted += s.journal.record(digests, sent)
		s.all.Shedding = shedding
		for i, r := range sent {
			results[places[i]] = r
			s.refused.note(fresh[i].spec, r)
		}
	}
	for _, r := range results {
		// Consecutive equal results share one message. Otherwise millions of results would take a gigabyte.
		if n := len(s.all.Results); n > 0 && proto.Equal(r, s.all.Results[n-1]) {
			r = s.all.Results[n-1]
		}
		s.all.Results = append(s.all.Results, r)
	}
	return nil
}

// stopsAt returns the result to report for every job of the batch if the batch must not be sent, or else nil. With
// --request-id, a batch must be identical in every run, so a single job cannot be left out. Sending stops instead at
// the first batch with a job that must follow a refused ordered job.
func (s *fileSender) stopsAt(batch []namedEntry) *admitv1.ScheduleResult {
	if s.requestID != "" {
		for _, e := range batch {
			s.stopped = cmp.Or(s.stopped, s.refused.before(e.spec))
		}
	}
	return s.stopped
}
