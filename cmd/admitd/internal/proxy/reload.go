package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/cmd/admitd/internal/clientfiles"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/llm"
)

// This file puts routes into service, at the start and on a reload. A call keeps the route that it arrived on.

// reloadInterval is how often the keys and the certificate are read again.
const reloadInterval = 5 * time.Second

// routing is the routes in service. A reload replaces it.
type routing struct {
	configured []Route
	routes     []*route
	groups     []routeGroup
	pools      map[string]*poolWatcher
	prices     priceFiles
}

func (p *Proxy) exportReloads(reg prometheus.Registerer) {
	for _, files := range []reload.Files{reload.Config, reload.Policy, reload.Prices, reload.Keys} {
		p.reloads.Record(files, nil)
	}
	cluster := clientfiles.Paths{CACert: p.cfg.CACert, Cert: p.cfg.Cert, Key: p.cfg.Key, TokenFile: p.cfg.TokenFile}
	p.reloads.Watch(reload.ClusterCredentials, cluster.Unusable)
	p.reloads.Watch(reload.JWKS, p.handler.issuers.FileFailed)
	reg.MustRegister(&p.reloads)
}

// RecordReload exports the result of reloading files that the proxy does not read itself.
func (p *Proxy) RecordReload(files reload.Files, err error) { p.reloads.Record(files, err) }

// WatchReload is RecordReload for a result that can change without a reload.
func (p *Proxy) WatchReload(files reload.Files, failed func() bool) { p.reloads.Watch(files, failed) }

// Reload reads the keys and the certificate again. A bad file keeps its previous content.
func (p *Proxy) Reload() {
	p.reloading.Lock()
	defer p.reloading.Unlock()
	secrets, err := p.readCredentials(p.handler.routing.Load().configured)
	p.handler.credentials.Store(secrets)
	p.reloads.Record(reload.Keys, err)
	if failure := fmt.Sprint(err); failure != p.reloadFailure {
		p.reloadFailure = failure
		if err != nil {
			p.log.Error("reloading keys or certificates failed; keeping the previous content of these files", "error", err)
		}
	}
}

func (p *Proxy) readCredentials(routes []Route) (*credentials, error) {
	cfg := p.cfg
	cfg.Routes = routes
	return p.handler.credentials.Load().reload(&cfg)
}

// Routes returns the routes in service.
func (p *Proxy) Routes() []Route { return p.handler.routing.Load().configured }

// SetRoutes replaces the routes for the calls that arrive from now on. It changes nothing if they need a file that has
// never loaded successfully, or a new pool that the cluster rejects.
func (p *Proxy) SetRoutes(ctx context.Context, routes []Route) error {
	p.reloading.Lock()
	defer p.reloading.Unlock()
	if p.stopping.Load() {
		return errors.New("the proxy is stopping")
	}
	secrets, err := p.readCredentials(routes)
	if !secrets.cover(routes) {
		return err
	}
	prices, err := p.handler.routing.Load().prices.reload(routes)
	if !prices.cover(routes) {
		return err
	} else if err != nil {
		p.log.Error("reloading a price file failed; keeping its previous prices", "error", err)
	}
	p.reloads.Record(reload.Prices, err)
	return p.install(ctx, routes, secrets, prices)
}

func (p *Proxy) install(ctx context.Context, routes []Route, secrets *credentials, prices priceFiles) error {
	old := p.handler.routing.Load()
	next := &routing{configured: routes, pools: map[string]*poolWatcher{}, prices: prices}
	added := map[string]*poolWatcher{}
	for _, r := range routes {
		next.pools[r.Pool] = cmp.Or(next.pools[r.Pool], old.pools[r.Pool])
		if next.pools[r.Pool] == nil {
			added[r.Pool] = newPoolWatcher(p.client, r.Pool, p.cfg.DecisionTimeout, p.log)
			next.pools[r.Pool] = added[r.Pool]
		}
	}
	if err := readPools(ctx, added); err != nil {
		return err
	}
	for _, r := range routes {
		served, err := p.newRoute(r, next, old.replacedBy(&r))
		if err != nil {
			return err
		}
		if err := served.terms.CheckCacheRates(); err != nil && cmp.Or(served.pool.last.Load(), unknownPool).counts(llm.MeterMoney) {
			return err
		}
		next.routes = append(next.routes, served)
	}
	next.groups = groupRoutes(next.routes)
	for name, w := range next.pools {
		if err := w.checkRoutes(ctx, next.routesOf(name)); err != nil {
			if p.cfg.Embedded && len(old.routes) == 0 { // the node stops with the proxy, so admitctl cannot reach it
				return fmt.Errorf("%w. To replace the stored policy with policy_file, start once with --force", err)
			}
			return fmt.Errorf("%w. To change the policy, edit its file and run admitctl policy apply", err)
		}
	}
	for name, w := range next.pools {
		w.setRoutes(ctx, next.routesOf(name), p.cfg.Embedded && added[name] == nil)
	}
	for _, w := range added {
		watching, stop := context.WithCancel(p.handler.draining)
		w.stop = stop
		p.background.Go(func() { every(watching, policyInterval, func() { w.refresh(watching) }) })
	}
	p.handler.credentials.Store(secrets)
	p.handler.routing.Store(next)
	old.retire(next)
	return nil
}

func (r *routing) routesOf(pool string) []*route {
	return slices.DeleteFunc(slices.Clone(r.routes), func(r *route) bool { return r.Pool != pool })
}

// replacedBy returns the existing route that next replaces, or nil. It also matches by path and models, because a
// route's name changes with its first model.
func (r *routing) replacedBy(next *Route) (replaced *route) {
	for _, old := range r.routes {
		if old.name == next.Name() || (replaced == nil && old.Path == next.Path && slices.ContainsFunc(next.Models, old.NamesModel)) {
			replaced = old
		}
	}
	return replaced
}

// retire stops the pool watchers, and closes the idle connections, that next does not use. Calls in progress keep their
// connections.
func (r *routing) retire(next *routing) {
	for name, w := range r.pools {
		if next.pools[name] != w {
			w.stop()
		}
	}
	kept := map[*link]bool{}
	for _, route := range next.routes {
		for _, u := range route.upstreams {
			kept[u.link] = true
		}
	}
	for _, route := range r.routes {
		for _, u := range route.upstreams {
			if !kept[u.link] {
				u.transport.CloseIdleConnections()
			}
		}
	}
}

func (p *Proxy) newRoute(r Route, in *routing, replaced *route) (*route, error) {
	upstreams, specs, err := newUpstreams(&r, replaced)
	if err != nil {
		return nil, err
	}
	served := &route{
		Route: r, name: r.Name(), upstreams: upstreams, targets: targets.NewSet(specs, cmp.Or(replaced, new(route)).targets),
		provider: provider.Named(r.Provider), pool: in.pools[r.Pool], log: p.log.With("route", r.Name()), metrics: p.metrics.of(r.Name()),
	}
	opts := []middleware.Option{middleware.WithTimeout(p.cfg.DecisionTimeout), middleware.WithStats(served.metrics.stats), middleware.WithLogger(served.log)}
	if r.FailOpen {
		opts = append(opts, middleware.WithFailOpen())
	}
	served.limiter, served.terms = middleware.NewLimiter(p.client, opts...), served.termsWith(in.prices[r.PricesFile], p.cfg.Authenticates() || p.cfg.TenantHeader != "")
	served.targets.OnChange = served.logHealth
	served.warnOfMissingKey()
	return served, nil
}

// readPools reads each pool's policy once. It returns an error only for a permanent failure, such as an unknown pool.
func readPools(ctx context.Context, pools map[string]*poolWatcher) error {
	var reading sync.WaitGroup
	for _, w := range pools {
		reading.Go(func() { w.refresh(ctx) })
	}
	reading.Wait()
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		switch st := status.Convert(pools[name].err()); st.Code() {
		case codes.NotFound, codes.InvalidArgument:
			return fmt.Errorf("pool: the policy has no pool %q; apply a policy that has it, or name another. If only policy_file has it, start once with --force", name)
		case codes.Unauthenticated, codes.PermissionDenied:
			return fmt.Errorf("cluster: the proxy needs a credential with the role dispatcher for the pool %q: %s", name, st.Message())
		case codes.Unimplemented:
			return errors.New("cluster: the address does not serve policies; connect to the cluster's nodes, not to a sidecar")
		}
	}
	return nil
}
