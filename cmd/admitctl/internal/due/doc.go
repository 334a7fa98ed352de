// Package due has the commands that manage scheduled jobs and dead letters.
package due
