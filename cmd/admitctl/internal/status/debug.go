package status

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) debugCommand() *cobra.Command {
	var span time.Duration
	cmd := &cobra.Command{
		Use:   "debug POOL",
		Short: "Temporarily log every decision for a pool",
		Long: `Make the leader log every decision for a pool at info level: the request, the
result and the blocking limit. It logs at most 100 lines per second and counts
the rest. Logging stops when --for elapses or the leader changes. Use --for 0 to
stop it early.`,
		Example: "  admitctl debug email --for 5m",
		Args:    cobra.ExactArgs(1),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			resp, err := c.Status().DebugPool(ctx, &admitv1.DebugPoolRequest{Pool: args[0], Duration: durationpb.New(span)})
			if err != nil {
				return err
			}
			return a.Print(resp, func(w io.Writer) { debugText(w, args[0], resp) })
		}),
	}
	cmd.Flags().DurationVar(&span, "for", 5*time.Minute, "logging duration, up to 1h; 0 stops logging")
	return cmd
}

func debugText(w io.Writer, pool string, d *admitv1.DebugPoolResponse) {
	if span := d.GetDuration().AsDuration(); span > 0 {
		fmt.Fprintf(w, "%s is logging decisions for pool %s for %s\n", d.GetNodeId(), pool, span)
		return
	}
	fmt.Fprintf(w, "%s is not logging decisions for pool %s\n", d.GetNodeId(), pool)
}
