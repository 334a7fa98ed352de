package cluster

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) clusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Manage cluster membership, leadership, upgrades and backups",
	}
	join := a.clusterChange("join PEER_ADDR", "Add a node to the cluster",
		`Add the node with peer address PEER_ADDR to the cluster. It joins as a learner
and becomes a voter once it has caught up with the log.`,
		"admitctl cluster join 10.0.0.4:7421", "joined the cluster",
		func(ctx context.Context, c admitv1.ClusterServiceClient, arg string) (proto.Message, error) {
			return c.Join(ctx, &admitv1.JoinRequest{PeerAddr: withPeerPort(arg)})
		})
	cmd.AddCommand(
		a.clusterStatusCommand(),
		join,
		a.clusterChange("promote NODE_ID", "Promote a learner to voter immediately",
			`Promote a learner to voter immediately, even if it is behind. Writes may stall
until it catches up. Learners that have caught up are promoted automatically.`,
			"admitctl cluster promote node-4-5f1d0b7c2a9e", "is now a voter",
			func(ctx context.Context, c admitv1.ClusterServiceClient, arg string) (proto.Message, error) {
				return c.Promote(ctx, &admitv1.PromoteRequest{NodeId: arg})
			}),
		a.clusterChange("remove NODE_ID", "Permanently remove a node from the cluster",
			`Permanently remove a node from the cluster. It cannot rejoin with its existing
data. Stop its process afterwards. Fails if too few other voters are reachable
to form a quorum.`,
			"admitctl cluster remove node-3-5f1d0b7c2a9e", "was removed from the cluster",
			func(ctx context.Context, c admitv1.ClusterServiceClient, arg string) (proto.Message, error) {
				return c.Remove(ctx, &admitv1.RemoveRequest{NodeId: arg})
			}),
		a.clusterTransferCommand(),
		a.checkRestartCommand(),
		a.clusterUpgradeCommand(),
		a.clusterBackupCommand(),
	)
	return redirectOffline(cli.Group(cmd))
}

func (a *app) clusterStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's nodes and feature level",
		Long: `Show each node's role (leader, voter or learner), state and applied log index.
A node is up, down, or behind: it responds, but does not keep up with the leader.
Prints the feature level to stderr, and warns there of a stale list, a wrong clock,
or a cluster that would not survive another failure.
Exits with 4 if the cluster has no leader.`,
		Example: "  admitctl cluster status",
		Args:    cobra.NoArgs,
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, _ []string) error {
			resp, err := c.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
			if err != nil {
				return err
			}
			if err := a.Print(resp, func(w io.Writer) { membersText(w, resp) }); err != nil {
				return err
			}
			a.Say("%s", featureLevelText(resp))
			a.warnIfStale(resp)
			for _, m := range resp.GetMembers() {
				if m.GetClockSkew() != nil {
					a.Say("%s", clockSkewText(m))
				}
			}
			if resp.GetLeaderId() == "" {
				return a.noLeader(resp)
			}
			a.warnIfNoFaultTolerance(resp.GetMembers())
			return nil
		}),
	}
}

// warnIfNoFaultTolerance warns if one more failed voter would lose the quorum, unless there is only one voter.
// The alert AdmitNoFaultTolerance has the same condition.
func (a *app) warnIfNoFaultTolerance(members []*admitv1.Member) {
	voters := votersOf(members)
	up := len(voters) - len(unhealthyOf(voters))
	if len(voters) > 1 && up <= len(voters)/2+1 {
		a.Say("warning: %d of %d voters are up, so one more failure stops the cluster", up, len(voters))
	}
}

func membersText(w io.Writer, resp *admitv1.ListMembersResponse) {
	cli.Table(w, "NODE ROLE STATE APPLIED DECIDED PEERS API", func(row func(...any)) {
		for _, m := range resp.GetMembers() {
			row(m.GetNodeId(), role(m), memberState(m, resp.GetLeaderId() != ""), m.GetAppliedIndex(), digestText(m), m.GetPeerAddr(), m.GetGrpcAddr())
		}
	})
}

func clockSkewText(m *admitv1.Member) string {
	skew, side := m.GetClockSkew().AsDuration().Round(time.Second), "ahead of"
	if skew < 0 {
		side = "behind"
	}
	return fmt.Sprintf("warning: the clock of %s is %s %s the cluster's, so it does not lead while another voter can; fix its time synchronization",
		m.GetNodeId(), skew.Abs(), side)
}

// digestText formats a member's running hash of all its decisions. Members that have applied the same log entries
// have the same hash, unless one has diverged.
func digestText(m *admitv1.Member) string {
	if m.DecisionsDigest == nil {
		return "-"
	}
	return fmt.Sprintf("%016x", m.GetDecisionsDigest())
}

func role(m *admitv1.Member) string {
	switch {
	case m.GetLeader():
		return "leader"
	case m.GetVoter():
		return "voter"
	}
	return "learner"
}

// memberState returns a member's STATE cell: up, behind or down. Without a leader no member is ready,
// so none is reported as behind.
func memberState(m *admitv1.Member, hasLeader bool) string {
	switch {
	case m.GetNotReady() && hasLeader:
		return "behind"
	case m.GetReachable():
		return "up"
	case m.GetLastContact() == nil:
		return "down"
	}
	// Followers rarely contact each other, so the member may have been up long after the last contact. The time
	// since then is therefore only an upper bound.
	return "down for at most " + m.GetLastContact().AsDuration().Round(time.Second).String()
}

// clusterChange builds a command that changes one member, such as "cluster join". done is its success
// message.
func (a *app) clusterChange(use, short, long, example, done string,
	change func(ctx context.Context, c admitv1.ClusterServiceClient, arg string) (proto.Message, error),
) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long, Example: "  " + example,
		Args: cobra.ExactArgs(1),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			resp, err := change(ctx, c.Cluster(), args[0])
			if err != nil {
				if cli.IsNoQuorum(err) {
					a.Say(noLeaderHint)
				}
				return err
			}
			a.Say("%s %s", args[0], done)
			return a.Print(resp, func(io.Writer) {})
		}),
	}
}

func (a *app) clusterTransferCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [NODE_ID]",
		Short: "Transfer leadership to another node",
		Long: `Transfer leadership to the given voter, or by default to the most up-to-date
one that is up. A leader does this automatically during a graceful shutdown.`,
		Example: "  admitctl cluster transfer node-2-5f1d0b7c2a9e",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			req := &admitv1.TransferRequest{}
			if len(args) > 0 {
				req.NodeId = args[0]
			}
			resp, err := c.Cluster().Transfer(ctx, req)
			if err != nil {
				return err
			}
			a.Say("leadership transferred")
			return a.Print(resp, func(io.Writer) {})
		}),
	}
}

// withPeerPort adds the default peer port to an address that has no port.
func withPeerPort(addr string) string {
	if strings.Contains(addr, ":") {
		return addr
	}
	return addr + ":" + cli.DefaultPeerPort
}
