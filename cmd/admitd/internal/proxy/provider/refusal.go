package provider

import (
	"bytes"
	"cmp"
	"net/http"
	"regexp"
	"strconv"
	"time"
)

// statusOverloaded is Anthropic's 503.
const statusOverloaded = 529

// failure is what an error in a response's body says.
type failure struct {
	verdict Verdict
	wait    time.Duration
}

func (f *failure) addCode(code string) { f.verdict = max(f.verdict, known.errors[code]) }

var tryAgainIn = regexp.MustCompile(`try again in ((?:[\d.]+(?:ms|s|m|h))+)`)

func (f *failure) addMessage(text []byte) {
	// Ignore a message that may begin with the caller's own text, as Anthropic's error for an unknown field does.
	quotes := len(text) >= maxValueBytes || bytes.Contains(text, []byte(": Extra inputs"))
	for start, verdict := range known.messages {
		if _, found := cutAny(text, start); found && !quotes {
			f.verdict = max(f.verdict, verdict)
		}
	}
	if m := tryAgainIn.FindSubmatch(text); m != nil {
		f.addDelay(m[1])
	}
}

func (f *failure) addDelay(text []byte) {
	if d, err := time.ParseDuration(string(text)); err == nil {
		f.wait = min(max(f.wait, d), maxRetryAfter)
	}
}

func (f *failure) merge(o failure) {
	*f = failure{max(f.verdict, o.verdict), max(f.wait, o.wait)}
}

// Refusal is a provider's request to slow down.
type Refusal struct {
	// Wait is the delay that the provider asks for, or 0 if it names none.
	Wait time.Duration
	// LimitSpent means that the response shows a limit of the account at 0.
	LimitSpent bool
	// Overloaded means that the status reports a busy server, and not a rate limit.
	Overloaded bool
}

// IsBusy reports whether a status stands for a rate limit or overload.
func IsBusy(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable || status == statusOverloaded
}

// Verdict classifies the errors read so far, or returns 0. Errors inside a stored object do not count, since they
// belong to another call.
func (r *UsageReader) Verdict() Verdict {
	if !r.Failed() {
		return 0
	}
	return r.response.failure.verdict
}

// noServer matches the error pages of gateways that had no backend to send the request to. Their other 503s can occur
// after the request was processed.
var noServer = regexp.MustCompile(`(?i)no healthy upstream|no (server is )?available|Temporarily Unavailable|reset reason: (overflow|(\w+ )?connection failure)`)

// SaysUnprocessed reports whether a refusal shows that the request was not processed. start is the beginning of the
// response body.
func (r *UsageReader) SaysUnprocessed(start []byte) bool {
	start = bytes.TrimSpace(start)
	return !r.Begun() && (r.status != http.StatusServiceUnavailable || len(start) == 0 || start[0] == '{' || start[0] == '[' ||
		r.header.Get("Retry-After") != "" || noServer.Match(start))
}

// Refusal reports whether the response read so far is a rate limit or overload that is worth retrying after a wait, and
// returns its details.
func (r *UsageReader) Refusal(now time.Time) (refusal Refusal, refused bool) {
	h, f := r.header, r.response.failure
	if v := r.Verdict(); v > Busy || (v != Busy && !IsBusy(r.status)) || h.Get("X-Should-Retry") == "false" {
		return refusal, false
	}
	refusal.Wait = cmp.Or(RetryAfter(h, now), f.wait)
	refusal.Overloaded = r.status == http.StatusServiceUnavailable || r.status == statusOverloaded
	for name, values := range h {
		refusal.LimitSpent = refusal.LimitSpent || (values[0] == "0" && remainingHeader.MatchString(name))
	}
	return refusal, true
}

var remainingHeader = regexp.MustCompile(`(?i)rate-?limit.*remaining`)

// maxRetryAfter bounds a provider's delay, so that it fits a Duration.
const maxRetryAfter = 366 * 24 * time.Hour

// RetryAfter returns the delay that a response asks for, or 0.
func RetryAfter(h http.Header, now time.Time) time.Duration {
	for _, field := range []struct {
		name string
		unit time.Duration
	}{{"Retry-After-Ms", time.Millisecond}, {"Retry-After", time.Second}} {
		if n, err := strconv.ParseFloat(h.Get(field.name), 64); err == nil && n > 0 {
			return time.Duration(min(n*float64(field.unit), float64(maxRetryAfter)))
		}
	}
	if at, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}
