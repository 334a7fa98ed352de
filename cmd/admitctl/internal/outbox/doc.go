// Package outbox has the commands for the PostgreSQL outbox.
package outbox
