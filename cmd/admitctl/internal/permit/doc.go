// Package permit has the commands that acquire, renew, release and list permits,
// run programs under them, and report demand.
package permit
