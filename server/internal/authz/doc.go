// Package authz decides what a caller may do and see. It runs on the node that the caller
// is connected to, before a call is proposed or forwarded, so credentials never affect the
// replicated state.
//
// rules.go says which roles may call each RPC; an RPC without a rule is denied. scope.go
// checks a request's pools, tenants and categories, and ownership.go checks those of the
// permits and jobs that it refers to. operate.go does both for an operator's requests.
// redact.go removes other tenants from a response.
package authz
