package tenant

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) pausedKeysCommand() *cobra.Command {
	var f cli.ListFlags
	req := &admitv1.ListPausedKeysRequest{}
	cmd := &cobra.Command{
		Use:   "paused-keys POOL",
		Short: "List paused keys",
		Long: `List the values of KEY buckets that a provider has throttled, or that are
considered dead, with the reason and the time until the next call. A dead key
gets one probe at a time. "admitctl bucket resume" ends a pause.`,
		Example: "  admitctl bucket paused-keys email --tenant acme",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "filter by tenant")
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req.Pool = args[0]
		return cli.PrintList(ctx, a.App, &f, c.Policy().ListPausedKeys, req, pausedKeyTable)
	})
	return cmd
}

func pausedKeyTable(w io.Writer, list *admitv1.ListPausedKeysResponse) {
	cli.Table(w, "BUCKET TENANT KEY REASON NEXT-CALL", func(row func(...any)) {
		for _, k := range list.GetKeys() {
			row(k.GetBucket(), cmp.Or(k.GetTenant(), "(all)"), k.GetValue(), cli.KeyPauseReason(k.GetPause()), cli.NextCall(k.GetPause()))
		}
	})
	if list.GetNextPageToken() != "" {
		fmt.Fprintln(w, `(more may be paused; "--limit 0" shows all)`)
	}
}

// addKeyFlags lets "bucket resume" name one value of a KEY bucket.
func (a *app) addKeyFlags(resume *cobra.Command) {
	key, whole := &admitv1.KeyTarget{}, resume.RunE
	resume.Flags().StringVar(&key.Tenant, "tenant", "", "tenant of a KEY bucket, unless that has all_tenants")
	resume.Flags().StringVar(&key.Value, "key", "", "value of a KEY bucket's key")
	resume.Long += "\n\nWith --tenant and --key, resume one value of a KEY bucket and clear its backoff.\nA job that waits for its own retry keeps its due time, unless it is first in an order."
	one := a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		key.Bucket = args[1]
		if key.Value == "" {
			return &cli.UsageError{Problem: `expected --key with --tenant; a TENANT bucket resumes with "admitctl tenant resume"`}
		}
		resp, err := c.Policy().Resume(ctx, &admitv1.ResumeRequest{Pool: args[0], Target: &admitv1.ResumeRequest_Key{Key: key}})
		if key.Tenant == "" && status.Code(err) == codes.InvalidArgument { // only the node knows whether the bucket needs one
			return &cli.UsageError{Problem: "--tenant: " + status.Convert(err).Message()}
		}
		if err != nil {
			return err
		}
		owner := "all tenants"
		if key.Tenant != "" {
			owner = "tenant " + key.Tenant
		}
		a.Say("key %s of %s in bucket %s of pool %s resumed", key.Value, owner, key.Bucket, args[0])
		return a.Print(resp, func(io.Writer) {})
	})
	resume.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("tenant") || cmd.Flags().Changed("key") {
			return one(cmd, args)
		}
		return whole(cmd, args)
	}
}
