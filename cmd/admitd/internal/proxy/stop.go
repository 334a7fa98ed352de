package proxy

import (
	"context"
	"errors"
	"time"
)

const (
	// refusalTime is the last part of shutdown_timeout, in which requests that still wait get a 503 instead of being cut off.
	refusalTime = time.Second
	// releaseTimeout is how long after shutdown_timeout a stop waits for the last permits, which otherwise expire.
	releaseTimeout = 5 * time.Second
)

// stopAfterRestart shuts down after a new process has taken over both ports. It drains without reporting unready, since
// the address stays in service.
func (p *Proxy) stopAfterRestart() {
	if p.metricsServer == nil {
		p.shutDown(p.server)
		return
	}
	p.shutDown(p.server, p.metricsServer)
}

// stop shuts down a proxy that no new process has taken over from. It reports unready, and waits for drain_delay. That
// setting implies that a load balancer sends new connections to other proxies, so this one next serves its open
// connections to their end. Without the setting, or with an embedded node, it refuses waiting requests instead,
// because the next proxy is waiting for it to exit.
func (p *Proxy) stop() {
	p.stopping.Store(true)
	p.cfg.Restarter.Stop()
	<-p.cfg.Restarter.Exit()
	time.Sleep(p.cfg.DrainDelay)
	if p.cfg.DrainDelay == 0 || p.cfg.Embedded {
		p.shutDown()
		return
	}
	p.shutDown(p.server)
}

// shutDown serves the open connections of drainFirst to their end. It then refuses the waiting requests, lets the running
// ones finish and releases their permits. Whatever outlasts shutdown_timeout is cut off.
func (p *Proxy) shutDown(drainFirst ...*httpServer) {
	ctx, cancel := context.WithTimeout(context.Background(), p.cfg.ShutdownTimeout)
	defer cancel()
	serving, stopServing := context.WithTimeout(ctx, p.cfg.ShutdownTimeout-refusalTime)
	defer stopServing()
	drainConnections(serving, drainFirst...)
	p.stopping.Store(true)
	p.drain()
	err := p.server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		p.log.Warn("cutting off the responses that outlasted shutdown_timeout")
		_ = p.server.Close() // Shutdown has closed the listener
	}
	context.AfterFunc(ctx, p.cutOff) // for the calls that go on without their callers
	deadline, _ := ctx.Deadline()
	giveUp := time.AfterFunc(time.Until(deadline)+releaseTimeout, func() { _ = p.client.Close() })
	p.handler.exchanges.Wait()
	giveUp.Stop()
	p.reloading.Lock() // wait for a running reload; later ones see p.stopping
	p.handler.routing.Load().retire(new(routing))
	p.reloading.Unlock()
	if p.metricsServer != nil {
		_ = p.metricsServer.Close()
	}
	p.background.Wait()
}
