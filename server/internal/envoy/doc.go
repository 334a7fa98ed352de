// Package envoy converts Envoy's rate limit requests to the core's Take command, and the
// result to Envoy's response and headers.
package envoy
