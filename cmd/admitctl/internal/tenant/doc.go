// Package tenant has the commands that manage tenants, and that pause and resume
// tenants, lanes, buckets and groups.
package tenant
