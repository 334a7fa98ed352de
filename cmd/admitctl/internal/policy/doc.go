// Package policy has the commands that apply, check, test and simulate policies, and replay traffic against them.
package policy
