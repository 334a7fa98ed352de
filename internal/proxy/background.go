package proxy

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/admitd/admit/internal/proxy/provider"
)

// This file follows a call with "background": true, whose usage is only in the object that the provider stores.

const (
	// maxBackgroundTime is how long such a call is followed, unless target_timeout is longer.
	maxBackgroundTime = time.Hour
	// The pause between two polls doubles from firstPoll to slowestPoll.
	firstPoll   = 250 * time.Millisecond
	slowestPoll = 8 * time.Second
)

// awaitResult polls a stored object until its work has ended, and returns the response that says so. It returns nil if
// ctx ends first, or if the target does not show the object.
func (a *attempt) awaitResult(ctx context.Context, id string) *provider.UsageReader {
	get := a.sent.Clone(ctx)
	get.Method, get.URL.Path, get.URL.RawPath = http.MethodGet, get.URL.JoinPath(id).Path, ""
	query := get.URL.Query()
	query.Del("alt") // which asks Gemini for a stream
	get.URL.RawQuery = query.Encode()
	for pause := firstPoll; ; pause = min(2*pause, slowestPoll) {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		switch result, status := a.poll(ctx, get); {
		case status == http.StatusOK && result.Pending() == "":
			return result
		case status > http.StatusOK && status < http.StatusInternalServerError && status != http.StatusTooManyRequests:
			return nil
		}
	}
}

// poll returns a status of 0 if there was no whole response.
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
