// Package outage tells a cluster that is down from a caller that is busy, for those who serve without a decision: the
// middleware, the proxy and the fallback of leased tokens.
//
// A [Monitor] notes the responses that prove that admit is up, and a [Watch] ends a request once there has been none
// for a timeout. [Refusals] keeps refused requests refused in the meantime.
package outage

// Record is what one client knows for an outage. The zero value is ready, and it is safe for concurrent use.
type Record struct {
	Life     Monitor
	Refusals Refusals
}
