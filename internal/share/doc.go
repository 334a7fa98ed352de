// Package share grants rate-limit requests locally, from bucket tokens that it leases from the
// cluster. Sidecars, the Go client and the nodes' Envoy service all use it.
//
// The cluster deducts leased tokens at once and does not refill them until the lease ends. A
// [Cache] grants only from leases that it has not released and that have not expired by its own
// clock, so the limit holds if the process is killed or cut off. Only the policy's on_loss
// setting grants beyond it.
//
// The book (book.go, book_due.go) has an account for each key (account.go) and makes no calls.
// The lender (lender.go, check.go) leases what the book wants, releases what it is done with, and
// asks about pauses. acquire.go and acquire_batch.go answer Acquires, and rule.go Envoy's requests.
package share
