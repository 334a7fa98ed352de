package proxy

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// longestSDKRetry is the longest Retry-After for which SDKs may retry a 429. Beyond it the proxy sends
// X-Should-Retry: false, because some SDKs sleep for any Retry-After.
const longestSDKRetry = time.Minute

// refusal is an error response that the proxy generates itself.
type refusal struct {
	status          int
	reason, message string
	// retryAfter is 0 if waiting does not help, or the delay is unknown.
	retryAfter time.Duration
	// quota means that a budget is spent, which spentBudget may name, or that a tenant's rate limit needs a wait of
	// over an hour.
	quota       bool
	spentBudget string
	// path is the request's path, if the path caused the refusal.
	path string
}

func (r *refusal) Error() string { return r.message }

func refuse(status int, reason, format string, args ...any) *refusal {
	return &refusal{status: status, reason: reason, message: fmt.Sprintf(format, args...)}
}

// retrySoon sets a retry delay of one second.
func (r *refusal) retrySoon() *refusal {
	r.retryAfter = time.Second
	return r
}

// forPath adds the path to the call's log record, so that the operator can see what to allow.
func (r *refusal) forPath(path string) *refusal {
	r.path = fmt.Sprintf("%.200s", strings.ToValidUTF8(path, "?"))
	return r
}

func (r *refusal) write(w http.ResponseWriter, p provider.Provider, path string) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Admit-Reason", r.reason)
	if r.retryAfter > 0 {
		h.Set("Retry-After", strconv.FormatFloat(math.Ceil(r.retryAfter.Seconds()), 'f', 0, 64))
	}
	if r.spentBudget != "" {
		setBudgetHeaders(h, r.spentBudget, "0")
	}
	if r.status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", "Bearer")
	}
	shed := r.status == http.StatusTooManyRequests
	if shed && (r.retryAfter == 0 || r.retryAfter > longestSDKRetry) {
		h.Set("X-Should-Retry", "false")
	}
	w.WriteHeader(r.status)
	_, _ = w.Write(provider.ErrorBodyAt(p, path, provider.Error{Status: r.status, Reason: r.reason, Message: "admit: " + r.message, Quota: r.quota})) // the caller may have left
}

func shuttingDown() *refusal {
	return refuse(http.StatusServiceUnavailable, "SHUTTING_DOWN", "the proxy is shutting down; the request was not sent").retrySoon()
}

func unavailable() *refusal {
	return refuse(http.StatusServiceUnavailable, "UNAVAILABLE", "admission control is unavailable; the request was not sent").retrySoon()
}

func tooManyRequests() *refusal {
	return refuse(http.StatusTooManyRequests, "QUEUE_FULL", "the tenant or the caller has too many requests in the proxy").retrySoon()
}

func heldBack(wait time.Duration) *refusal {
	r := refuse(http.StatusTooManyRequests, "PROVIDER_PAUSED", "not admitted: PROVIDER_PAUSED; the target has refused such calls")
	r.retryIn(wait)
	return r
}

func targetsDown(wait time.Duration) *refusal {
	r := refuse(http.StatusServiceUnavailable, "TARGET_DOWN", "no target can be reached; the request was not sent")
	r.retryIn(wait)
	return r
}

func targetsFull() *refusal {
	return refuse(http.StatusTooManyRequests, "TARGET_FULL", "every target has its max_calls; the request was not sent").retrySoon()
}

func holderDown() *refusal {
	return refuse(http.StatusServiceUnavailable, "TARGET_DOWN", "the request names an object that only a target which is down, full or unusable may have").retrySoon()
}

// notOnThisRoute signals that the next route should be tried. It never reaches a caller.
var notOnThisRoute = refuse(http.StatusNotFound, "NO_ROUTE", "no target of the route has the object")

func (r *refusal) retryIn(wait time.Duration) {
	r.retryAfter = max(wait, time.Second)
	r.message += fmt.Sprintf("; retry in %s", (r.retryAfter + time.Second - 1).Truncate(time.Second))
}

func repeatedHeader(name string, n int) *refusal {
	return refuse(http.StatusBadRequest, "INVALID_FIELD", "the header %s is given %d times; send it once", name, n)
}

// refusalFor converts an admission error to a refusal.
func refusalFor(err error) *refusal {
	if shed, ok := errors.AsType[*client.ShedError](err); ok {
		return shedRefusal(shed)
	}
	if errors.Is(err, middleware.ErrUnavailable) {
		return unavailable()
	}
	if v := violation(err); v != nil {
		return refuse(http.StatusBadRequest, "INVALID_FIELD", "%s: %s", v.GetField(), v.GetDescription())
	}
	if info := detail[*errdetails.ErrorInfo](err); info.GetReason() == "UNKNOWN_TENANT" {
		return refuse(http.StatusForbidden, info.GetReason(), "the pool does not admit this tenant")
	}
	return refuse(http.StatusInternalServerError, "ADMISSION_FAILED", "the admission check failed; the proxy's log has the cause")
}

// violation returns the field that admit found invalid, or nil.
func violation(err error) *errdetails.BadRequest_FieldViolation {
	if all := detail[*errdetails.BadRequest](err).GetFieldViolations(); len(all) > 0 && status.Code(err) == codes.InvalidArgument {
		return all[0]
	}
	return nil
}

func detail[T any](err error) (found T) {
	for _, d := range status.Convert(err).Details() {
		if d, ok := d.(T); ok {
			return d
		}
	}
	return found
}

func shedRefusal(e *client.ShedError) *refusal {
	r := refuse(http.StatusTooManyRequests, strings.TrimPrefix(e.Shed.GetReason().String(), "REASON_"), "%s", e.Error())
	if wait, ok := e.RetryAfter(); ok {
		r.retryIn(wait)
	}
	r.quota = r.reason == "TENANT_RATE" && r.retryAfter > time.Hour // report so long a wait as a spent budget
	if e.Shed.GetReason() == admitv1.Reason_REASON_NEVER_GRANTABLE {
		for _, l := range e.Shed.GetBlocking() {
			if most := l.GetCapacity() - l.GetReserve(); l.GetAsked() > most {
				r.message += fmt.Sprintf("; the request needs %d of %s, which allows %d: send a smaller one, or raise the capacity", l.GetAsked(), l.GetName(), most)
			}
		}
	}
	return r
}

// refusalOf converts an exchange's error to a refusal that does not reveal the target's address.
func (r *route) refusalOf(err error) *refusal {
	if refused, ok := errors.AsType[*refusal](err); ok {
		if wait := r.targets.DownFor(); wait > 0 && refused.reason == "PROVIDER_PAUSED" {
			return targetsDown(wait)
		}
		return refused
	}
	if isTimeout(err) {
		return refuse(http.StatusGatewayTimeout, "TARGET_TIMEOUT", "the target did not respond in time")
	}
	return refuse(http.StatusBadGateway, "TARGET_FAILED", "the call to the target failed, and was not repeated")
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}
