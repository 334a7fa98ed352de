package conformance

import (
	"context"
	"fmt"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// startWatch leaves a consumer in mid-stream. The returned function requires that it goes
// on with every event once and in order.
func (f *fixture) startWatch() func() {
	a := f.publish("order.paid", "a")
	f.do(command{Op: "watch", ID: "watch", Type: "order.*", Consumer: "c"}, a+" started")
	b := f.publish("order.paid", "b")
	f.finish(a, "done", b+" started")
	return func() {
		f.publish("other", "skipped")
		c, d := f.publish("order.sent", "c"), f.publish("order.sent", "d")
		f.finish(b, "done", c+" started")
		f.finish(c, "done", d+" started")
		f.finish(d, "done")
		f.expectLag(0)
	}
}

// A consumer commits only what its loop has finished, and is told when it is too far behind.
func eventConsumer(f *fixture) {
	watch := command{Op: "watch", ID: "watch", Type: "order.*", Consumer: "c"}
	a, b := f.publish("order.paid", "a"), f.publish("order.paid", "b")
	f.do(watch, a+" started")
	f.finish(a, "done", b+" started")
	f.finish(b, "failed", "watch failed")
	f.expectLag(1)

	var last string
	for range 6 {
		last = f.publish("order.sent", "filler")
	}
	first := f.events().GetFirstOffset()
	f.do(watch, fmt.Sprintf("watch expired offset=%d first=%d", first-2, first))

	// An offset overrides the consumer's. A stop commits the event in progress and no more.
	watch.From = first + 4
	f.do(watch, last+" started")
	f.publish("order.sent", "unread")
	f.do(command{Op: "stop"}, "stopping")
	f.finish(last, "done", "watch ok")
	f.expectLag(1)
}

func lostPublishResponse(f *fixture) {
	before := f.events().GetNextOffset()
	f.proxy.holdNext("Publish").drop()
	f.publish("order.paid", "a")
	if got := f.events().GetNextOffset() - before; got != 1 {
		f.t.Errorf("%d events were appended, want 1", got)
	}
}

// publish has the SDK publish an event, and returns the name of its job.
func (f *fixture) publish(eventType, key string) string {
	f.t.Helper()
	f.do(command{Op: "publish", ID: key, Type: eventType}, key+" ok")
	return fmt.Sprintf("%s@%d", key, f.events().GetNextOffset()-1)
}

func (f *fixture) events() (resp *admitv1.ListConsumersResponse) {
	f.t.Helper()
	check(f.t, f.admin.Retry(f.t.Context(), 0, func(ctx context.Context) (err error) {
		resp, err = f.admin.Events().ListConsumers(ctx, &admitv1.ListConsumersRequest{Pool: f.pool})
		return err
	}))
	return resp
}

// expectLag waits until the pool's one consumer has this many uncommitted events.
func (f *fixture) expectLag(want int) {
	f.t.Helper()
	f.eventually("lag", fmt.Sprint(want), func() string {
		resp := f.events()
		if len(resp.GetConsumers()) != 1 {
			return fmt.Sprint(resp)
		}
		return fmt.Sprint(resp.GetNextOffset() - 1 - resp.GetConsumers()[0].GetOffset())
	})
}
