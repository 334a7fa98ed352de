package proxy

// outcome classifies the result of an attempt.
type outcome int

const (
	// The target has responded, and may have processed the request.

	served outcome = iota
	// failed is a 5xx that no other outcome describes, or a server error inside a 200.
	failed
	gatewayTimeout
	// busy is a rate limit or overload after which the request must not be repeated, such as a 503 to an upload, or
	// one that comes after the first output.
	busy
	// interrupted and stalled are responses that the target broke off, or left unfinished for its idle timeout.
	interrupted
	stalled

	// In the next four outcomes, the target refused the request without processing it.

	// limited is a rate limit or overload, which waiting ends.
	limited
	// rejected means that the target lacks the model, that its key or account is unusable, or that it reports a
	// limit that waiting will not end.
	rejected
	// missing means that the target lacks a stored object that the request names, such as a response or a file.
	missing
	// editRejected means that the target may have rejected the stream_options field that the proxy added to get the
	// usage.
	editRejected

	// The request was not sent.

	unreachable
	unsendable
	withdrawn

	// The request was sent, but it is unknown whether the target processed it.

	disconnected
	timedOut
	// cancelled means that the caller left, or that the permit was lost.
	cancelled

	outcomes
)

// rule is how the proxy handles one outcome.
type rule struct {
	name   string
	next   next
	blame  blame
	charge charge
	ending ending
}

// next is a set of options for a call after an attempt. The call moves to another target if it can, or else waits if it
// can, or else the caller gets the response.
type next uint8

const (
	answer next = 0
	move   next = 1 << iota
	// waitForLimit waits for the provider's rate limit or overload to end, waitForOther for another target that is only
	// busy, and waitForConnection for a target that is down. repeat retries at once.
	waitForLimit
	waitForOther
	waitForConnection
	repeat
)

// blame is the set of actions that an outcome triggers against its target.
type blame uint8

const (
	nobody blame = 0
	// avoid makes calls prefer other targets. ruleOut excludes the target for this call.
	avoid blame = 1 << iota
	ruleOut
	// backOff holds back the calls that share the provider's limit: the tenant's, or everyone's. Under an
	// adaptive limit it may delay only this call.
	backOff
	markDown
	// overload lowers the limits of adaptive buckets, unless the call fails over to another target.
	overload
	// overloadIfLate is like overload, but only if the call waited longer than first_byte_target.
	overloadIfLate
	// dropEdit resends this call to the target without the added stream_options.
	dropEdit
)

// charge selects how an attempt is charged.
type charge uint8

const (
	// asReported charges the usage in the response. An error without usage or output is unbilled.
	asReported charge = iota
	// onceBegun is like asReported once output has begun. For a refusal inside a 200 before any output, it is like
	// requestOnly.
	onceBegun
	// unbilled counts against rate limits other than a MINUTE window, but not against budgets.
	unbilled
	// requestOnly counts as a request, but its tokens count nowhere.
	requestOnly
	// notStarted counts against nothing, unless its release pauses the buckets (see exchange.release). That release
	// is THROTTLED, so most rate limits count it.
	notStarted
	// unknown charges an estimate, because the provider may bill the call. A call that generates no usage is
	// unbilled, unless its caller had left.
	unknown
	// unlessDropped is like unknown, but unbilled if the connection broke within droppedWithin.
	unlessDropped
)

// ending is what the caller gets when its call can neither fail over nor wait for another attempt.
type ending uint8

const (
	// success and failure pass on the attempt's response or error. A failure may go to the next route instead; see
	// call.seeksFurther.
	success ending = iota
	failure
	// The rest are failures for which the proxy may have a better error. noTarget: no target is up. noObject: another
	// account may have the stored object. noService: the only target that would serve the call costs more than its
	// budget has left.
	noTarget
	noObject
	noService
)

var rules = [outcomes]rule{
	served:         {"served", answer, nobody, asReported, success},
	failed:         {"failed", answer, avoid, asReported, failure},
	gatewayTimeout: {"gateway_timeout", answer, avoid | overload, asReported, failure},
	busy:           {"busy", answer, backOff | overload, onceBegun, failure},
	interrupted:    {"interrupted", answer, avoid, asReported, failure},
	stalled:        {"stalled", answer, avoid | overload, asReported, failure},

	limited:      {"limited", move | waitForLimit, backOff | overload, requestOnly, failure},
	rejected:     {"rejected", move | waitForOther, avoid | ruleOut, unbilled, noService},
	missing:      {"missing", move | waitForOther, ruleOut, unbilled, noObject},
	editRejected: {"edit_rejected", repeat, dropEdit, asReported, failure},

	unreachable: {"unreachable", move | waitForConnection, markDown | overload, notStarted, noTarget},
	unsendable:  {"unsendable", move, nobody, notStarted, failure},
	withdrawn:   {"withdrawn", answer, overloadIfLate, notStarted, failure},

	disconnected: {"disconnected", answer, avoid, unlessDropped, failure},
	timedOut:     {"timed_out", answer, avoid | overload, unknown, failure},
	cancelled:    {"cancelled", answer, overloadIfLate, unknown, failure},
}

func (o outcome) String() string { return rules[o].name }
