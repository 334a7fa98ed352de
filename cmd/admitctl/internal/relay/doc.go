// Package relay moves rows from a PostgreSQL table to admit: each row is a job to schedule or an
// event to publish. docs/reference/outbox.md states the guarantees.
//
// One relay per table is active. It holds an advisory lock and makes every change on the connection
// that holds it, so a relay that lost the lock cannot change the table. It keeps no cursor, because
// transactions commit out of ID order.
//
// A Schedule request is stored in the table before it is sent, and deleted in the same transaction
// as its rows. After any failure the relay gives up the lock, and whoever takes it next resends the
// stored request. Events need no such record: each row has its own event_id, by which admit recognizes a resent
// event for as long as it retains the first copy.
package relay
