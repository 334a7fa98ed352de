package node

import (
	"context"

	"github.com/admitd/admit/cmd/admitd/internal/node/tracing"
	"github.com/admitd/admit/internal/buildinfo"
)

// sendTraces starts the trace provider, if configured. It stops after the server, so that the
// last calls' spans are exported too.
func (n *Node) sendTraces(context.Context) (err error) {
	metrics := tracing.NewMetrics(n.limits)
	n.reg.MustRegister(metrics.Collector())
	if n.cfg.TracesEndpoint == "" {
		return nil
	}
	n.traces, err = tracing.New(tracing.Options{
		Endpoint: n.cfg.TracesEndpoint, Ratio: n.cfg.TracesRatio, NodeID: n.store.NodeID(), Version: buildinfo.String(),
	}, n.log, metrics)
	if err != nil {
		return err
	}
	n.onStop(func(ctx context.Context) {
		if err := n.traces.Close(ctx); err != nil {
			n.log.Warn("some traces were lost", "error", err)
		}
	})
	return nil
}
