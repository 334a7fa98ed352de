package proxy

import (
	"context"
	"io"
	"net/http"
	"path"
	"sync"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// This file polls for the result of a call with "background": true, whose usage is only in the object that the provider
// stores.

const (
	// maxBackgroundTime is how long a background call is polled beyond its completion window, unless target_timeout is longer.
	maxBackgroundTime = time.Hour
	// The pause between two polls doubles from firstPoll to slowestPoll.
	firstPoll   = 250 * time.Millisecond
	slowestPoll = 8 * time.Second
	// maxRefusedPolls is how many consecutive refused polls end the polling. They take longer than reloadInterval,
	// so a rotated provider key is reloaded before the polling ends.
	maxRefusedPolls = 5
)

// report returns what a response has cost. For a call that goes on in the background, it waits until that is known.
func (x *exchange) report(a *attempt) (_ provider.Report, billed bool) {
	id := a.body.usage.Pending()
	if id == "" {
		brokeAtWork := a.body.endedAtWork() && time.Since(a.sentAt) >= droppedWithin
		return a.body.usage.Report(a.body.abandoned() || brokeAtWork, a.unseenOutput(x.plan.bill))
	}
	a.leaveTarget() // free one of max_calls, which the caller needs to read or cancel the result
	switch result, lost := x.awaitResult(a, id); {
	case result != nil:
		return result.Report(false, 0)
	case lost && x.api.Window == 0: // charge the maximum, or callers could avoid budgets by deleting the result
		return a.body.usage.Report(true, x.plan.bill.Most(a.to.index).AllOutput())
	}
	return a.body.usage.Report(true, a.unseenOutput(x.plan.bill))
}

// followed maps the ID of each background call's result that awaitResult is polling to a chan chan struct{}.
// Sending a channel on it requests an immediate poll, after which the poller closes the channel that was sent.
type followed struct{ sync.Map }

// beforeDelete delays a DELETE of an object that is being polled until one more poll has read its usage, or for at most
// slowestPoll.
func (f *followed) beforeDelete(c *call) {
	if c.in.Method != http.MethodDelete {
		return
	}
	if asks, found := f.Load(path.Base(c.url.Path)); found {
		polled, late := make(chan struct{}), time.After(slowestPoll)
		select {
		case asks.(chan chan struct{}) <- polled:
		case <-late:
			return
		}
		select {
		case <-polled:
		case <-late:
		}
	}
}

// awaitResult polls a stored object until its work has ended, and returns the response that says so. It returns nil if
// the attempt is cancelled first, or if the object is lost: gone, or no longer readable.
func (x *exchange) awaitResult(a *attempt, id string) (_ *provider.UsageReader, lost bool) {
	asks := make(chan chan struct{}, 1)
	x.handler.followed.Store(id, asks)
	defer x.handler.followed.Delete(id)
	get := a.sent.Clone(a.running)
	get.Method, get.URL.Path, get.URL.RawPath = http.MethodGet, get.URL.JoinPath(id).Path, ""
	query := get.URL.Query()
	query.Del("alt") // which asks Gemini for a stream
	get.URL.RawQuery = query.Encode()
	for pause, refused := firstPoll, 0; ; pause = min(2*pause, slowestPoll) {
		polled := make(chan struct{})
		select {
		case <-a.running.Done():
			return nil, false
		case polled = <-asks:
		case <-time.After(pause):
		}
		next := get.Clone(a.running)
		a.to.authorize(next, x.route.provider, x.handler.credentials.Load()) // the key may have been rotated
		result, status := a.poll(a.running, next)
		close(polled)
		if status == http.StatusOK && result.Pending() == "" {
			return result, false
		}
		refused++
		if !refusesPoll(status) {
			refused = 0
		}
		if status == http.StatusNotFound || refused == maxRefusedPolls {
			return nil, true
		}
	}
}

// refusesPoll reports whether status is a 4xx that waiting will not fix.
func refusesPoll(status int) bool {
	return status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}

// poll fetches the stored object once. status is 0 if there was no complete response.
func (a *attempt) poll(ctx context.Context, get *http.Request) (_ *provider.UsageReader, status int) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	resp, err := new(delivery).send(ctx, a.to.transport, get, nil)
	if err != nil {
		return nil, 0
	}
	defer resp.Body.Close()
	result := provider.NewUsageReader(&a.call.api, resp)
	if _, err := io.Copy(io.Discard, result); err != nil {
		return nil, 0
	}
	return result, resp.StatusCode
}
