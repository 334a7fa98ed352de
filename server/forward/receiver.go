package forward

import (
	"context"
	"sync"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
)

// Receiver serves the calls that other nodes forward.
type Receiver struct {
	// NodeID is reported to each node that opens a stream.
	NodeID string
	// Admit returns an error unless the stream's caller is a node of the cluster.
	Admit func(ctx context.Context) error
	// Answer handles one call and returns the encoded response. Its error is sent
	// as a status. It must return soon after ctx ends.
	Answer func(ctx context.Context, c Call) ([]byte, error)
	// Overloaded is the error for calls beyond a node's limit of open calls.
	Overloaded error
	// Stopping is closed to stop starting new calls. Calls in flight still get
	// their responses, so Answer must make sure that they end.
	Stopping <-chan struct{}
	Metrics  *Metrics
}

// incoming tracks the calls of one forwarding stream.
type incoming struct {
	r   *Receiver
	ctx context.Context
	// wake signals the writer that a response is ready, or that closed was set.
	wake    chan struct{}
	running sync.WaitGroup

	mu sync.Mutex
	// closed is set once no new calls may start.
	closed  bool
	calls   map[uint64]context.CancelFunc
	answers []*forwardv1.Answer
}

// Forward implements ForwardService.Forward.
func (r *Receiver) Forward(stream forwardv1.ForwardService_ForwardServer) error {
	if err := r.Admit(stream.Context()); err != nil {
		return err
	}
	if err := stream.SendHeader(metadata.Pairs(nodeHeader, r.NodeID)); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	in := &incoming{r: r, ctx: ctx, wake: make(chan struct{}, 1), calls: make(map[uint64]context.CancelFunc)}
	go in.read(stream) // exits when the stream ends, at the latest when Forward returns
	err := in.write(stream)
	in.close()
	cancel()
	in.running.Wait()
	return err
}

// read receives the follower's messages, and starts and cancels the calls in
// them.
func (in *incoming) read(stream forwardv1.ForwardService_ForwardServer) {
	defer in.close()
	for {
		req, err := stream.Recv()
		if err != nil {
			return
		}
		for _, c := range req.GetCalls() {
			in.begin(c)
		}
		in.end(req.GetAbandoned())
	}
}

// begin handles a call in a new goroutine. It ignores the call if the stream is
// closing.
func (in *incoming) begin(c *forwardv1.Call) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return
	}
	if len(in.calls) >= maxOpen {
		in.answerLocked(c.GetId(), nil, in.r.Overloaded)
		return
	}
	var ctx context.Context
	var cancel context.CancelFunc
	if t := c.GetTimeout(); t != nil {
		ctx, cancel = context.WithTimeout(in.ctx, t.AsDuration())
	} else {
		ctx, cancel = context.WithCancel(in.ctx)
	}
	in.calls[c.GetId()] = cancel
	in.r.Metrics.received.Inc()
	in.r.Metrics.serving.Inc()
	in.running.Go(func() {
		response, err := in.r.Answer(ctx, Call{
			Method: c.GetMethod(), Request: c.GetRequest(), Principal: c.GetPrincipal(), Traceparent: c.GetTraceparent(),
		})
		cancel()
		in.r.Metrics.serving.Dec()
		in.mu.Lock()
		defer in.mu.Unlock()
		delete(in.calls, c.GetId())
		in.answerLocked(c.GetId(), response, err)
	})
}

// end cancels the calls with these IDs, whose callers have left.
func (in *incoming) end(ids []uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, id := range ids {
		if cancel := in.calls[id]; cancel != nil {
			cancel()
		}
	}
}

func (in *incoming) answerLocked(id uint64, response []byte, err error) {
	a := &forwardv1.Answer{Id: id, Outcome: &forwardv1.Answer_Response{Response: response}}
	if err != nil {
		st := status.Convert(err).Proto()
		a.Outcome = &forwardv1.Answer_Failure{Failure: &forwardv1.Failure{
			Code: st.GetCode(), Message: st.GetMessage(), Details: st.GetDetails(),
		}}
	}
	in.answers = append(in.answers, a)
	in.notify()
}

func (in *incoming) notify() {
	select {
	case in.wake <- struct{}{}:
	default:
	}
}

// close stops new calls from starting.
func (in *incoming) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.notify()
}

// write sends responses until no more can follow or the stream breaks.
func (in *incoming) write(stream forwardv1.ForwardService_ForwardServer) error {
	stopping := in.r.Stopping
	for {
		answers, over := in.take()
		if len(answers) > 0 {
			if err := stream.Send(&forwardv1.ForwardResponse{Answers: answers}); err != nil {
				return err
			}
			continue
		}
		if over {
			return nil
		}
		select {
		case <-in.wake:
		case <-stopping:
			in.close()
			stopping = nil
		case <-in.ctx.Done():
			return in.ctx.Err()
		}
	}
}

// take removes the responses for the next message. over means that no more will
// follow.
func (in *incoming) take() (answers []*forwardv1.Answer, over bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	n, size := 0, 0
	for n < len(in.answers) && n < batchCalls && size < batchBytes {
		size += len(in.answers[n].GetResponse())
		n++
	}
	answers, in.answers = in.answers[:n:n], in.answers[n:]
	return answers, n == 0 && in.closed && len(in.calls) == 0
}
