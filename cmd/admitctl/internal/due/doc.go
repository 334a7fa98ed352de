// Package due has the commands that manage due and dead-lettered entries.
package due
