// Package bulk reads the JSON Lines and CSV files of "jobs schedule" and "tenant set". It checks
// a whole file before a command sends any of it.
package bulk
