// Command admitd runs an admit node, a sidecar or a proxy. It can also inspect, recover and restore a node's data.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
	"github.com/admitd/admit/internal/logging"
)

func main() { os.Exit(mainCode()) }

// mainCode runs admitd and returns the exit code. The first SIGINT or SIGTERM starts a graceful
// shutdown, and a second kills the process at once.
func mainCode() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	out := console{os.Stdout, logging.NewQueue(os.Stderr)}
	defer out.stderr.Flush()
	cmd := newCommand(os.LookupEnv, out)
	cmd.SetArgs(config.NormalizeArgs(cmd.Flags(), os.Args[1:]))
	if err := cmd.ExecuteContext(ctx); err != nil {
		if remedy := node.Remedy(err); remedy != "" {
			err = fmt.Errorf("%w; %s", err, remedy)
		}
		fmt.Fprintln(out.stderr, "admitd:", err)
		return exitCode(err)
	}
	return 0
}
