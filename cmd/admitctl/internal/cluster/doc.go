// Package cluster has the commands that manage membership, upgrades and credentials.
package cluster
