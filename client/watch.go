package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/failover"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// watchSilence is how long a stream may be silent. Nodes respond at least every 10 s.
	watchSilence = 15 * time.Second
	// commitEvery is the least time between two commits of a running loop.
	commitEvery = time.Second
)

// Watch selects events. Without FromOffset, FromStart or Consumer, it starts with the next
// event.
type Watch struct {
	// Pool is the pool. Required.
	Pool string
	// Types filters by type; "order.*" matches a prefix. Empty means all.
	Types []string
	// Tenant filters by tenant. Empty means all.
	Tenant string
	// Consumer is the name under which progress is committed. The watch continues after
	// its committed offset, unless FromOffset or FromStart is set. A new consumer starts
	// at the oldest retained event.
	Consumer string
	// FromOffset starts at this offset.
	FromOffset uint64
	// FromStart starts at the oldest retained event.
	FromStart bool
	// EndOffset ends the loop before this offset. 0 means no end.
	EndOffset uint64
}

// EventsExpiredError reports that events were dropped before they were read. To accept the
// loss, watch again with FromStart.
type EventsExpiredError struct {
	// Offset is the offset that was needed.
	Offset uint64
	// FirstOffset is the oldest retained offset.
	FirstOffset uint64

	err error
}

// Error returns both offsets.
func (e *EventsExpiredError) Error() string {
	return fmt.Sprintf("event %d is no longer retained; the oldest is %d", e.Offset, e.FirstOffset)
}

// Unwrap returns the gRPC error.
func (e *EventsExpiredError) Unwrap() error { return e.err }

// WatchEvents yields events in order, each once, until ctx ends. After the first response
// it reconnects for as long as it takes. An error, such as [EventsExpiredError], is the last
// value; the end of ctx is not an error. A loop that outlives a restore of the cluster ends
// with STREAM_CHANGED.
//
// With a Consumer, an event counts as processed when the loop goes on to the next one.
// Progress is committed in batches and when the loop ends. An event at which the body
// breaks, returns or panics is delivered to that consumer again.
func (c *Client) WatchEvents(ctx context.Context, w Watch) iter.Seq2[*admitv1.Event, error] {
	return func(yield func(*admitv1.Event, error) bool) {
		if w.FromStart && w.FromOffset != 0 {
			yield(nil, errors.New("set either FromOffset or FromStart, not both"))
			return
		}
		r := &watcher{Watch: w, client: c, yield: yield}
		err := r.run(ctx)
		// The loop's context has usually ended by now.
		if commitErr := c.retry(context.WithoutCancel(ctx), r.commit); err == nil {
			err = commitErr
		}
		if err != nil && !r.left {
			yield(nil, asExpired(err))
		}
	}
}

// watcher is one run of a loop over WatchEvents.
type watcher struct {
	Watch
	client *Client
	yield  func(*admitv1.Event, error) bool

	streamID  string // the stream that next belongs to
	next      uint64 // the first offset not yet processed; 0 before the first response
	committed uint64 // next, as of the last commit
	commitAt  time.Time
	failures  int  // consecutive failed streams
	left      bool // the body has left the loop
}

func (r *watcher) run(ctx context.Context) error {
	giveUp := time.Now().Add(r.client.retryFor)
	for ; ; r.failures++ {
		err := r.stream(ctx)
		if ctx.Err() != nil || err == nil {
			return nil
		}
		atLeast, again := retriable(err)
		again = again || (r.failures <= 1 && r.client.files.mayFix(err))
		wait := atLeast + backoffAfter(r.failures)
		if !again || (r.next == 0 && time.Now().Add(wait).After(giveUp)) {
			return err
		}
		if sleep(ctx, wait) != nil {
			return nil
		}
	}
}

// stream delivers the events of one call. It returns nil if the loop is over.
func (r *watcher) stream(ctx context.Context) error {
	var node failover.PickedNode
	// The deadline of ctx is not sent: the node could enforce it, and fail the call, just before
	// ctx ends.
	call, cancel := context.WithCancel(node.Attach(context.WithoutCancel(ctx)))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	silence := time.AfterFunc(tryFor, cancel)
	defer silence.Stop()
	stream, err := r.client.events.WatchEvents(call, r.request())
	for err == nil {
		var resp *admitv1.WatchEventsResponse
		if resp, err = stream.Recv(); err != nil {
			break
		}
		silence.Stop() // the body may take any time
		r.failures, r.streamID = 0, cmp.Or(r.streamID, resp.GetStreamId())
		if more, err := r.deliver(ctx, resp); !more {
			return err
		}
		silence.Reset(watchSilence)
	}
	switch {
	case call.Err() != nil && ctx.Err() == nil:
		if addr := node.Load(); addr != nil {
			r.client.nodes.Avoid(*addr)
		}
		return status.Error(codes.Unavailable, "no response to WatchEvents")
	case errors.Is(err, io.EOF):
		return status.Error(codes.Unavailable, "the event stream was closed")
	}
	return err
}

func (r *watcher) request() *admitv1.WatchEventsRequest {
	req := &admitv1.WatchEventsRequest{Pool: r.Pool, Types: r.Types, Tenant: r.Tenant, StreamId: r.streamID}
	switch {
	case r.next != 0:
		req.Start = &admitv1.WatchEventsRequest_FromOffset{FromOffset: r.next}
	case r.FromOffset != 0:
		req.Start = &admitv1.WatchEventsRequest_FromOffset{FromOffset: r.FromOffset}
	case r.FromStart:
		req.Start = &admitv1.WatchEventsRequest_FromStart{FromStart: true}
	case r.Consumer != "":
		req.Start = &admitv1.WatchEventsRequest_Consumer{Consumer: r.Consumer}
	}
	return req
}

// deliver runs the loop body for each event, and reports whether the loop goes on.
func (r *watcher) deliver(ctx context.Context, resp *admitv1.WatchEventsResponse) (more bool, err error) {
	for _, e := range resp.GetEvents() {
		more, err = r.advance(ctx, e.GetOffset())
		if !more {
			return false, err
		}
		r.left = !r.yield(e, nil)
		if r.left {
			return false, nil
		}
	}
	return r.advance(ctx, resp.GetNextOffset())
}

// advance records that every event before next is processed or filtered out.
func (r *watcher) advance(ctx context.Context, next uint64) (more bool, err error) {
	r.next = next
	if r.EndOffset != 0 && next >= r.EndOffset {
		return false, nil
	}
	if r.uncommitted() && !time.Now().Before(r.commitAt) {
		silent, err := r.client.try(ctx, r.commit)
		r.commitAt = time.Now().Add(commitEvery)
		// A later commit makes up for one that fails during an outage.
		if _, again := retriable(err); err != nil && !again && !silent {
			return false, err
		}
	}
	return ctx.Err() == nil, nil
}

func (r *watcher) uncommitted() bool { return r.Consumer != "" && r.next > r.committed }

func (r *watcher) commit(ctx context.Context) error {
	if !r.uncommitted() {
		return nil
	}
	_, err := r.client.events.CommitOffset(ctx, &admitv1.CommitOffsetRequest{
		Pool: r.Pool, Tenant: r.Tenant, Consumer: r.Consumer, Offset: r.next - 1, StreamId: r.streamID,
	})
	if err == nil {
		r.committed = r.next
	}
	return err
}

func asExpired(err error) error {
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.GetReason() == "EVENTS_EXPIRED" {
			offset, _ := strconv.ParseUint(info.GetMetadata()["offset"], 10, 64)
			first, _ := strconv.ParseUint(info.GetMetadata()["first_offset"], 10, 64)
			return &EventsExpiredError{Offset: offset, FirstOffset: first, err: err}
		}
	}
	return err
}
