package proxy

// outcome is how an attempt went.
type outcome int

const (
	// The target has responded, and may have processed the request.

	served outcome = iota
	// failed is a 5xx that none of the others describes, or a server's error inside a 200.
	failed
	gatewayTimeout
	// busy is a refusal after which the request may not be repeated: a 503 to an upload, or an error after the first output.
	busy
	// interrupted and stalled are responses that the target broke off, or left unfinished for its idle timeout.
	interrupted
	stalled

	// The target has refused the request, and done nothing.

	// limited is a rate limit or overload, which waiting ends.
	limited
	// rejected means that the target lacks the model, or that its key or account is unusable.
	rejected
	// missing means that it lacks a stored object which the request names, such as a response or a file.
	missing
	// editRejected means that it may not know the field that makes a stream report its usage.
	editRejected

	// The request was not sent.

	unreachable
	unsendable
	withdrawn

	// The request was sent, and it is unknown what became of it.

	disconnected
	timedOut
	// cancelled means that the caller left, or that the permit was lost.
	cancelled

	outcomes
)

// rule is what follows from an outcome.
type rule struct {
	name   string
	next   next
	blame  blame
	charge charge
	ending ending
}

// next is where a call may go after an attempt. It moves if it can, waits if it cannot, and is otherwise answered.
type next uint8

const (
	answer next = 0
	move   next = 1 << iota
	// waitForLimit, waitForOther and waitForConnection wait for the refusal to end, for a target that is only busy, and
	// for one that is down. repeat needs no wait.
	waitForLimit
	waitForOther
	waitForConnection
	repeat
)

// blame is what an outcome says of the target.
type blame uint8

const (
	nobody blame = 0
	// avoid makes calls prefer other targets, and ruleOut keeps this call from it.
	avoid blame = 1 << iota
	ruleOut
	// backOff holds back the calls that share the provider's limit: the tenant's, or everyone's.
	backOff
	markDown
	// overload lowers the adaptive buckets, unless the call moves.
	overload
	// overloadIfLate does so if the call has waited beyond first_byte_target.
	overloadIfLate
	// dropEdit sends this call to the target as its caller wrote it.
	dropEdit
)

// charge is what an attempt costs.
type charge uint8

const (
	// asReported goes by the response. An error without usage or output is unbilled.
	asReported charge = iota
	// onceBegun is asReported, but requestOnly for a refusal inside a 200 before any output.
	onceBegun
	// unbilled counts against rate limits, but not against budgets.
	unbilled
	// requestOnly counts as a request, but its tokens count nowhere.
	requestOnly
	// notStarted counts against nothing.
	notStarted
	// unknown is for a call that the provider may bill.
	unknown
	// unlessDropped is unknown, but unbilled if the connection broke at once.
	unlessDropped
)

// ending is what the caller gets when its call can neither move nor wait.
type ending uint8

const (
	// success and failure pass on the attempt's response or error.
	success ending = iota
	failure
	// The others are failures that the proxy may explain better: no target is up, another account may have the stored
	// object, or the only target that would serve the call is beyond its budget.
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
