// Package events has the commands for a pool's event stream.
package events
