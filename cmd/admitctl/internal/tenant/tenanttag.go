package tenant

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/objectid"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) tenantTagCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "tag POOL TENANT ID...",
		Short: "Turn a provider's IDs into a tenant's IDs for the proxy",
		Long: `Print each ID with the tag that lets the tenant use it through the proxy. Use it
for a file that was uploaded without the proxy, or for an ID in a provider's
webhook. The tenant can then read and delete that object, and a tag cannot be
revoked. The command does not contact the provider.`,
		Example: "  admitctl tenant tag email acme file-abc123",
		Args:    cobra.MinimumNArgs(3),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			pool, tenant, names := args[0], args[1], args[2:]
			resp, err := c.Policy().GetPool(ctx, &admitv1.GetPoolRequest{Pool: pool, WithSecret: true})
			if err != nil {
				return err
			}
			if len(resp.GetSecret()) == 0 {
				return fmt.Errorf("this credential may not read the secret of pool %s; use an administrator's, or a dispatcher's for all tenants", pool)
			}
			tagged := &structpb.Struct{Fields: map[string]*structpb.Value{}}
			for _, name := range names {
				before, id, after := objectid.Split(name)
				tagged.Fields[name] = structpb.NewStringValue(before + objectid.Tagged(resp.GetSecret(), tenant, id) + after)
			}
			return a.Print(tagged, func(w io.Writer) {
				for _, name := range names {
					fmt.Fprintln(w, tagged.Fields[name].GetStringValue())
				}
			})
		}),
	}
}
