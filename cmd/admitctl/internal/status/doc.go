// Package status has the commands that report the status of pools.
package status
