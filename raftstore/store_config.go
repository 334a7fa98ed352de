package raftstore

import (
	"cmp"
	"net"
	"time"

	"github.com/admitd/admit/admission"
)

// Config configures a Store. A zero field gets the default stated in its comment.
type Config struct {
	// Dir is the data directory, which is created if it is missing. Required. Only one process may use
	// it at a time.
	Dir string
	// WriteLimit is the longest that a write of the log may take before the
	// store ends with an error. Default one minute, or three election timeouts if
	// that is longer. A leader gives up leadership much earlier, unless it is the only voter.
	WriteLimit time.Duration
	// SnapshotEntries and SnapshotBytes trigger a snapshot once the log has grown by either amount
	// since the last one. The defaults are 16384 and 64 MiB. A fast-growing backlog of jobs triggers
	// one earlier. The limits on the size of the log are multiples of SnapshotBytes; see log_limit.go.
	SnapshotEntries uint64
	SnapshotBytes   int64
	// ParkedPolls is how many NextDue calls may wait for work at once. Default
	// 10,000. At the limit, tenants with less than an equal share of those calls may together exceed it by a tenth.
	ParkedPolls int
	// Cluster makes the node a member of a cluster. If it is nil, the node runs in single-node mode
	// and has no peer port.
	Cluster *Cluster
	// HoldLevel keeps this node's cluster from raising its feature level above the floor by itself, so that the previous
	// release can still be started on its data. An Upgrade request raises it all the same.
	HoldLevel bool
	// MemoryLimit is the process's Go memory limit in bytes, or 0 for none. The engine's memory budget follows the
	// smallest of the members' limits.
	MemoryLimit int64
	// TestMode allows Store.Advance. It has no effect with Cluster.
	TestMode bool
	// CheckNewCluster is called before this node founds a cluster, alone or with others, but not before it joins
	// one. An error ends the store. clusterID is empty if it is not chosen yet. By default there is no check.
	CheckNewCluster func(clusterID string) error

	// minLevel and maxLevel bound the feature levels at which the node serves. Tests lower them to play an earlier release.
	minLevel, maxLevel admission.FeatureLevel
	// minGrowth is the fewest new jobs that justify an early snapshot. Tests lower it.
	minGrowth int
	// stuckTicks replaces defaultStuckTicks in tests.
	stuckTicks int64
	// resolver resolves Cluster.Join. It is nil, the default resolver, except in tests.
	resolver *net.Resolver
}

func (c Config) withDefaults() Config {
	if c.Cluster != nil {
		cluster := *c.Cluster
		cluster.ElectionTimeout = cmp.Or(cluster.ElectionTimeout, time.Second)
		c.Cluster = &cluster
	}
	if c.CheckNewCluster == nil {
		c.CheckNewCluster = func(string) error { return nil }
	}
	c.WriteLimit = cmp.Or(c.WriteLimit, max(time.Minute, 3*c.electionTimeout()))
	c.minLevel = cmp.Or(c.minLevel, admission.FloorLevel())
	c.maxLevel = cmp.Or(c.maxLevel, admission.LatestLevel())
	c.minGrowth = cmp.Or(c.minGrowth, 100_000)
	c.stuckTicks = cmp.Or(c.stuckTicks, defaultStuckTicks)
	if c.SnapshotEntries == 0 {
		c.SnapshotEntries = 16384
	}
	if c.SnapshotBytes == 0 {
		c.SnapshotBytes = 64 << 20
	}
	if c.ParkedPolls == 0 {
		c.ParkedPolls = 10_000
	}
	return c
}

// electionTimeout returns the Raft election timeout, which is shorter in single-node mode.
func (c Config) electionTimeout() time.Duration {
	if c.Cluster == nil {
		return loneElectionTimeout
	}
	return c.Cluster.ElectionTimeout
}

func (c Config) peerAddr() string {
	if c.Cluster == nil {
		return ""
	}
	return c.Cluster.Advertise
}

func (c Config) grpcAddr() string {
	if c.Cluster == nil {
		return ""
	}
	return c.Cluster.GRPCAddr
}

const (
	// loneElectionTimeout is how long a single node waits before electing itself. It can be short,
	// because there are no heartbeats to wait for.
	loneElectionTimeout = 50 * time.Millisecond
	// transportTimeouts is the timeout of a request between members, in election timeouts. It allows
	// for a slow disk write, which precedes the response.
	transportTimeouts = 5
	// commitTimeout is how often an idle leader sends its commit index to followers. Raft adds up to as much
	// again at random.
	commitTimeout = 20 * time.Millisecond

	// maxEntryRows and maxEntryBytes limit the size of a log entry. A row is the unit of an operation's cost; see
	// item.rows. The minimum that queue.take guarantees to each class of operations can exceed both limits.
	maxEntryRows  = 1024
	maxEntryBytes = 256 << 10
	// tickInterval is the minimum time between timed ticks, which are log entries that only advance time.
	// It does not apply to term.requestTick.
	tickInterval = 5 * time.Millisecond
	// answerTime is how long before its caller's deadline a poll or queued Acquire stops waiting, to
	// leave time for the response.
	answerTime = 200 * time.Millisecond
)
