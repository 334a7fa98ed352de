package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) checkRestartCommand() *cobra.Command {
	var complete, ifExists bool
	var from, to string
	cmd := &cobra.Command{
		Use:   "check-restart NODE_ID...",
		Short: "Check that restarting nodes keeps the quorum",
		Long: `Check that the cluster keeps its quorum if the given nodes restart in that order,
each after the previous one is ready again. Name a node by its ID, peer address or
peer host. Changes nothing. Exits with 1 and the reason if the restart is unsafe,
and with 4 if the cluster has no leader for half of --timeout.`,
		Example: `  admitctl cluster check-restart node-2-5f1d0b7c2a9e
  admitctl cluster check-restart --complete 10.0.0.3 10.0.0.2 10.0.0.1`,
		Args: cobra.MinimumNArgs(1),
	}
	check := a.Does(func(ctx context.Context, _ *cobra.Command, nodes []string) error {
		resp, err := a.awaitLeader(ctx)
		if err != nil {
			return err
		}
		if err := a.Print(resp, func(io.Writer) {}); err != nil {
			return err
		}
		if resp.GetLeaderId() == "" {
			return a.noLeader(resp)
		}
		a.warnIfStale(resp)
		if err := checkRestart(resp.GetMembers(), nodes, complete); err != nil {
			return err
		}
		a.Say("the cluster keeps its quorum")
		return nil
	})
	cmd.RunE = func(cmd *cobra.Command, nodes []string) error {
		if to != "" && from == to {
			a.Say("the configuration is unchanged, so no node restarts")
			return nil
		}
		if ifExists && !a.clusterExists(cmd.Context()) {
			a.Say("%s is not in DNS, so there is no cluster to check", a.Addr)
			return nil
		}
		return check(cmd, nodes)
	}
	cmd.Flags().BoolVar(&complete, "complete", false, "the list is the whole future cluster: it may name new nodes, and must name every member")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "succeed if the host name in --addr does not exist, as before a first installation")
	cmd.Flags().StringVar(&from, "from", "", "a `checksum` of the nodes' current configuration")
	cmd.Flags().StringVar(&to, "to", "", "a `checksum` of the new configuration; succeed at once if it equals --from")
	cli.AllowEmpty(cmd, "from") // --from is empty before the first installation
	return cmd
}

// awaitLeader polls ListMembers until the response names a leader, or half of the timeout has passed. Each attempt
// uses a new connection, because a load balancer may still route some connections to a node that was just removed.
func (a *app) awaitLeader(ctx context.Context) (*admitv1.ListMembersResponse, error) {
	const pause = 250 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	for giveUp := time.Now().Add(a.Timeout / 2); ; time.Sleep(pause) {
		resp, err := a.listMembersAfresh(ctx)
		if err != nil {
			return nil, err
		}
		if resp.GetLeaderId() != "" || time.Until(giveUp) < pause {
			return resp, nil
		}
	}
}

// clusterExists returns false only if DNS reports that no host name in --addr exists. After any other DNS failure,
// it assumes that the cluster exists.
func (a *app) clusterExists(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	for addr := range strings.SplitSeq(a.Addr, ",") {
		host, _, err := net.SplitHostPort(strings.TrimSpace(addr))
		if err != nil || host == "" || strings.Contains(addr, "/") {
			return true
		}
		_, err = net.DefaultResolver.LookupHost(ctx, host)
		if dns := (*net.DNSError)(nil); !errors.As(err, &dns) || !dns.IsNotFound {
			return true
		}
	}
	return false
}

func (a *app) noLeader(resp *admitv1.ListMembersResponse) error {
	for _, m := range resp.GetMembers() {
		if m.GetLeader() && m.GetReachable() && !m.GetNotReady() && m.GetNodeId() != resp.GetNodeId() {
			a.Say("%s may be the leader; pass --addr %s, and check that the other nodes can connect to that address", m.GetNodeId(), m.GetGrpcAddr())
		}
	}
	a.Say(noLeaderHint)
	return &cli.CodeError{Code: cli.ExitUnreachable, Err: fmt.Errorf("the cluster has no leader, according to %s", resp.GetNodeId())}
}

// checkRestart returns why restarting the nodes in order would lose the quorum, or nil. It also fails for a
// node that is not a member or, with complete, for a member that is not listed.
func checkRestart(members []*admitv1.Member, nodes []string, complete bool) error {
	if complete {
		if err := checkAllListed(members, nodes); err != nil {
			return err
		}
	}
	voters := votersOf(members)
	down := unhealthyOf(voters)
	for _, node := range nodes {
		if !complete && !slices.ContainsFunc(members, named(node)) {
			return fmt.Errorf("%q is not the ID, peer address or peer host of a member; `admitctl cluster status` lists them", node)
		}
		stopping := slices.DeleteFunc(slices.Clone(voters), func(m *admitv1.Member) bool { return !named(node)(m) || slices.Contains(down, m) })
		if left := len(voters) - len(down) - len(stopping); len(stopping) > 0 && left <= len(voters)/2 {
			return fmt.Errorf("restarting %s would lose the quorum: it leaves %d of %d voters, and %d are needed. %s",
				node, left, len(voters), len(voters)/2+1, downText(down))
		}
		down = slices.DeleteFunc(down, named(node)) // this node is up again before the next one restarts
	}
	return nil
}

// checkAllListed fails if a member is missing from nodes, the complete future cluster. Such a member would be
// stopped permanently, but would still count towards the quorum.
func checkAllListed(members []*admitv1.Member, nodes []string) error {
	var steps strings.Builder
	for _, m := range members {
		if !slices.ContainsFunc(nodes, func(node string) bool { return named(node)(m) }) {
			fmt.Fprintf(&steps, "\n  admitctl cluster remove %s  # %s", m.GetNodeId(), m.GetPeerAddr())
		}
	}
	if steps.Len() == 0 {
		return nil
	}
	return fmt.Errorf("this change stops members that would still count towards the quorum. Remove them first:%s", &steps)
}

func votersOf(members []*admitv1.Member) []*admitv1.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m *admitv1.Member) bool { return !m.GetVoter() })
}

func unhealthyOf(members []*admitv1.Member) []*admitv1.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m *admitv1.Member) bool { return m.GetReachable() && !m.GetNotReady() })
}

func named(node string) func(*admitv1.Member) bool {
	return func(m *admitv1.Member) bool {
		host, _, _ := net.SplitHostPort(m.GetPeerAddr())
		return node != "" && (node == m.GetNodeId() || node == m.GetPeerAddr() || node == host)
	}
}

func downText(down []*admitv1.Member) string {
	if len(down) == 0 {
		return "A restart without an outage needs three voters on separate hosts"
	}
	var text strings.Builder
	text.WriteString("Bring these back first:")
	for _, m := range down {
		state := memberState(m, true)
		if m.GetReachable() {
			state = "up but not ready"
		}
		fmt.Fprintf(&text, "\n  %s (%s) is %s", m.GetNodeId(), m.GetPeerAddr(), state)
	}
	return text.String()
}
