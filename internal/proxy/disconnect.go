package proxy

import (
	"context"
	"time"

	"github.com/admitd/admit/internal/proxy/billing"
	"github.com/admitd/admit/internal/proxy/provider"
)

// This file decides how long a call outlives its caller. Its usage comes last, and the provider may bill all of it anyway.

// The values of Target.OnDisconnect.
const (
	DisconnectAuto   = "auto"
	DisconnectCancel = "cancel"
	DisconnectFinish = "finish"
)

const (
	// usageGrace is how long any call goes on. Many callers leave between the last text and the usage.
	usageGrace = time.Second
	// gracePerToken is added for each token of a prompt that a stream has not reported. The estimate cannot tell how much
	// of it was cached, and the output in that time costs less than that error.
	gracePerToken = 400 * time.Microsecond
	// backgroundPatience is how long the target of a background call may stay frozen. Its result outlasts a short outage.
	backgroundPatience = time.Minute
)

// linger returns when an attempt is to be cancelled, after the end of its permit's context. That is at once if the permit
// was lost. free means that the call has no price at its target.
func (a *attempt) linger(running, cutOff context.Context, free bool) {
	thawed := time.Now()
	frozen := func() bool { // such a target's calls would keep the pool's slots from its other targets
		if !a.call.route.targets.Status(a.to.index).Health.Unresponsive() {
			thawed = time.Now()
			return false
		}
		return !a.call.api.Background || !a.responded.Load() || time.Since(thawed) >= backgroundPatience
	}
	wait := func(d time.Duration, until <-chan struct{}) bool {
		for end := time.Now().Add(d); !frozen(); {
			select {
			case <-time.After(min(time.Until(end), healthInterval)):
				if time.Now().Before(end) {
					continue
				}
				return true
			case <-until:
			case <-running.Done():
			case <-cutOff.Done():
			}
			break
		}
		return false
	}
	c := a.call
	if !c.api.Generates() || !c.callerLeft() || !wait(usageGrace, nil) || !a.delivery.written.Load() {
		return
	}
	switch mode := a.to.OnDisconnect; {
	case c.api.Background: // its caller need not wait
		wait(max(maxBackgroundTime, c.route.TargetTimeout), nil)
	case mode == DisconnectCancel, mode == DisconnectAuto && (a.to.SelfHosted || free && a.to.url.Scheme == "http"): // no bill to wait for
	case mode == DisconnectAuto && c.api.Stops():
		wait(min(time.Duration(c.api.Estimate.AllInput())*gracePerToken, c.route.TargetTimeout), a.inputKnown)
	default:
		wait(c.route.TargetTimeout, nil)
	}
}

// unseenOutput guesses the output of a call that was cut off, which may have been thinking: a token for each token_time,
// up to the most that it can use. A call that its provider finishes gets at least its estimate.
func (a *attempt) unseenOutput(bill *billing.Bill) int64 {
	return a.call.outputAfter(time.Since(a.sentAt), bill, a.to.index)
}

func (c *call) outputAfter(elapsed time.Duration, bill *billing.Bill, target int) (tokens int64) {
	if c.api.Kind != provider.Counted {
		return 0
	}
	if c.route.TokenTime > 0 {
		tokens = int64(elapsed / c.route.TokenTime)
	}
	if !c.api.Stops() {
		tokens = max(tokens, c.api.Estimate.AllOutput())
	}
	return min(tokens, bill.Most(target).AllOutput())
}
