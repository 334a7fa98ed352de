package client

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/admitd/admit/internal/outage"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// ErrSilent is wrapped by the error for work with WaitWhileBusy if no Acquire, Renew or Release of the client has had
// a response for the work's Timeout, or for the [WithRetryFor] period if that is shorter and not 0.
var ErrSilent = outage.ErrSilent

// outageInterceptor returns an interceptor that reports to the outage monitor the result of each unary Acquire,
// BatchAcquire, Renew, Release, BatchRelease and LeaseShare. These calls need a leader, so a response from the
// cluster shows that it is up. Sessions report their own calls.
func outageInterceptor(life *outage.Monitor) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		switch method {
		case admitv1.AdmissionService_Acquire_FullMethodName, admitv1.AdmissionService_Renew_FullMethodName,
			admitv1.AdmissionService_Release_FullMethodName, admitv1.AdmissionService_BatchRelease_FullMethodName,
			admitv1alpha1.ShareService_LeaseShare_FullMethodName:
			life.Note(reply, err)
		case admitv1.AdmissionService_BatchAcquire_FullMethodName:
			if err != nil {
				life.Note(nil, err)
			} else if batch, ok := reply.(*admitv1.BatchAcquireResponse); ok {
				for _, r := range batch.GetResults() {
					if r.GetResponse() != nil {
						life.Note(r.GetResponse(), nil)
					}
				}
			}
		}
		return err
	})
}

// watchSilence returns the context of a call for work with WaitWhileBusy. The timeout is capped at the retry
// period, because no attempt is left to get a response after that.
func (c *Client) watchSilence(ctx context.Context, timeout time.Duration, waitsUntil time.Time) *outage.Watch {
	if c.retryFor > 0 {
		timeout = min(timeout, c.retryFor)
	}
	return c.outage.Life.Watch(ctx, timeout, waitsUntil)
}

// explainSilence adds ErrSilent to the last error of a call, if admit has been silent for the watch's timeout. It may
// block until the watch can tell.
func explainSilence(watch *outage.Watch, err error) error {
	if !unanswered(err) || outage.Overloaded(err) {
		return err
	}
	watch.Failed(err, 0)
	watch.AwaitVerdict()
	if watch.Silent() {
		return fmt.Errorf("%w: %w", ErrSilent, err)
	}
	return err
}
