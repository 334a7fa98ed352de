// Package policy has the commands that apply, check, test and simulate policies.
package policy
