package node

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
)

// BenchmarkAuthorization reports the throughput of a worker with a pool and tenant scope
// over that of an administrator, as the median of alternating rounds.
func BenchmarkAuthorization(b *testing.B) {
	dir, admin, worker := b.TempDir(), tokens.New(), tokens.New()
	if _, err := certs.Init(dir, []certs.Subject{{Name: "node-1"}}, time.Now()); err != nil {
		b.Fatal(err)
	}
	cfg := withPolicy(b, wide(1<<20))
	cfg.TLSCert, cfg.TLSKey, cfg.TokensFile = filepath.Join(dir, "node-1.crt"), filepath.Join(dir, "node-1.key"), filepath.Join(dir, "tokens")
	lines := tokens.Line("admin", admin) + strings.TrimSpace(tokens.Line("worker", worker)) + " role=worker pool=wide tenant=acme\n"
	if err := os.WriteFile(cfg.TokensFile, []byte(lines), 0o600); err != nil {
		b.Fatal(err)
	}
	n, err := Start(b.Context(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(n.Stop)
	roots, err := certs.Pool(filepath.Join(dir, "ca.crt"))
	if err != nil {
		b.Fatal(err)
	}
	for way, opts := range ways {
		b.Run(way, func(b *testing.B) {
			round := func(token string) func() float64 {
				cl, err := client.Dial(n.GRPCAddr(), append(opts, client.WithTLS(&tls.Config{RootCAs: roots}), client.WithToken(token))...)
				if err != nil {
					b.Fatal(err)
				}
				b.Cleanup(func() { _ = cl.Close() })
				return func() float64 { return timeCalls(b, cl).Seconds() }
			}
			asAdmin, asWorker := round(admin), round(worker)
			var ratios []float64
			for b.Loop() {
				first, scoped, second := asAdmin(), asWorker()+asWorker(), asAdmin()
				ratios = append(ratios, (first+second)/scoped)
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "worker/admin")
			b.ReportMetric(ratios[len(ratios)/4], "p25")
			b.ReportMetric(ratios[3*len(ratios)/4], "p75")
		})
	}
}

// timeCalls times a fixed number of Acquire and Release pairs from 256 callers.
func timeCalls(b *testing.B, cl *client.Client) time.Duration {
	began := time.Now()
	var running sync.WaitGroup
	for range 256 {
		running.Go(func() {
			for range 8 {
				if err := callOnce(b.Context(), cl, client.Work{Pool: "wide", Tenant: "acme"}); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	return time.Since(began)
}
