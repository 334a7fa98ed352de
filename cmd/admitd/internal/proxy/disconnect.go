package proxy

import (
	"context"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// This file decides how long a call continues after its caller disconnects. The usage comes at the end of the response,
// and the provider may bill the whole call anyway.

// The values of Target.OnDisconnect.
const (
	DisconnectAuto   = "auto"
	DisconnectCancel = "cancel"
	DisconnectFinish = "finish"
)

const (
	// usageGrace is how long a call that generates usage continues after its caller disconnects, before
	// OnDisconnect applies. Many callers leave between the last text and the usage.
	usageGrace = time.Second
	// gracePerToken is how long DisconnectAuto waits after usageGrace, per prompt token, for a stream to report
	// its input. An estimate cannot tell how much of the prompt was cached, and that error costs more than the
	// output generated while waiting.
	gracePerToken = 400 * time.Microsecond
	// backgroundPatience is how long a target that has accepted a background call may be unresponsive before the
	// call is cancelled. The stored result survives a short outage.
	backgroundPatience = time.Minute
)

// linger blocks until the attempt should be cancelled. It is called when the permit's context ends, and returns at once
// if the caller is still connected, as when the permit was lost. free means that the call costs nothing at its target.
func (a *attempt) linger(running, cutOff context.Context, free bool) {
	thawed := time.Now()
	frozen := func() bool { // calls to a hung target must not keep slots that other targets could use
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
	case c.api.Background: // a background call is meant to outlive its caller
		wait(max(c.api.Window+maxBackgroundTime, c.route.TargetTimeout), nil)
	case mode == DisconnectCancel, mode == DisconnectAuto && (a.to.SelfHosted || (free && a.to.url.Scheme == "http")): // with auto, the usage is not needed if nobody bills the call
	case mode == DisconnectAuto && c.api.Stops():
		wait(min(time.Duration(c.api.Estimate.AllInput())*gracePerToken, c.route.TargetTimeout), a.inputKnown)
	default:
		wait(c.route.TargetTimeout, nil)
	}
}

// unseenOutput estimates the output of a call that was cut off, which may have been reasoning without sending anything.
// It assumes one token per token_time, up to the call's maximum. A call that the provider finishes anyway gets at least
// its original estimate. The result is 0 unless the call is provider.Counted. It is also 0 for a call with a completion
// window, which may not have started.
func (a *attempt) unseenOutput(bill *billing.Bill) int64 {
	return a.call.outputAfter(time.Since(a.sentAt), bill, a.to.index)
}

func (c *call) outputAfter(elapsed time.Duration, bill *billing.Bill, target int) (tokens int64) {
	if c.api.Kind != provider.Counted || c.api.Window > 0 {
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
