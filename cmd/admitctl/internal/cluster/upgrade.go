package cluster

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) clusterUpgradeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "upgrade",
		Short: "Raise the cluster to the latest feature level",
		Long: `Raise the cluster to the latest feature level, after every node has been restarted
with the new admitd. A cluster does that by itself, unless a node has
hold_feature_level. It is refused while a member is unreachable or runs the previous
release. It cannot be undone, but the leader first saves a backup that the previous
release can restore, and logs its path.

A leader of the previous release raises older data to its own level, and saves no
backup, so take one first.`,
		Example: "  admitctl cluster upgrade",
		Args:    cobra.NoArgs,
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, _ []string) error {
			members, err := c.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
			if err != nil {
				return err
			}
			resp, err := c.Cluster().Upgrade(ctx, &admitv1.UpgradeRequest{})
			if err != nil {
				return err
			}
			// A leader of the previous release raises the level only to its own, and reports success.
			switch level, target := resp.GetFeatureLevel(), latestLevel(members); {
			case resp.GetPreviousFeatureLevel() < level:
				a.Say("upgraded from feature level %d to %d", resp.GetPreviousFeatureLevel(), level)
			case level < target:
				return fmt.Errorf("cannot upgrade to feature level %d: start the new admitd on %s first (MEMBERSHIP)",
					target, strings.Join(membersUpTo(members, level), ", "))
			default:
				a.Say("already at feature level %d", level)
			}
			return a.Print(resp, func(io.Writer) {})
		}),
	}
}

// latestLevel returns the highest feature level that admitctl or any member supports.
func latestLevel(resp *admitv1.ListMembersResponse) uint32 {
	level := uint32(admission.LatestLevel())
	for _, m := range resp.GetMembers() {
		level = max(level, m.GetMaxFeatureLevel())
	}
	return level
}

// membersUpTo returns the IDs of the members that are not known to support more than level.
func membersUpTo(resp *admitv1.ListMembersResponse, level uint32) (ids []string) {
	for _, m := range resp.GetMembers() {
		if m.GetMaxFeatureLevel() <= level {
			ids = append(ids, m.GetNodeId())
		}
	}
	return ids
}

// featureLevelText reports the cluster's feature level, and the next step of a pending upgrade.
func featureLevelText(resp *admitv1.ListMembersResponse) string {
	switch {
	case len(resp.GetMembers()) == 0:
		return "this node has no data yet, and is waiting for a cluster"
	case !resp.GetUpgradePending():
		return fmt.Sprintf("feature level %d", resp.GetFeatureLevel())
	}
	next := "if it does not rise by itself, as with hold_feature_level, run `admitctl cluster upgrade` (it cannot be rolled back)"
	if behind := membersUpTo(resp, resp.GetFeatureLevel()); len(behind) > 0 {
		next = "start the new admitd on " + strings.Join(behind, ", ")
	}
	return fmt.Sprintf("upgrade pending: the cluster is at feature level %d; %s", resp.GetFeatureLevel(), next)
}
