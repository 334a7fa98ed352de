package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/admitd/admit/bench/system"
	"github.com/admitd/admit/client"
)

// probe is a light caller: 100 tenants that each call Take about once a second.
type probe struct{ title, pool, category string }

var probes = []probe{{"another pool", "quiet", ""}, {"an urgent lane", "flood", "otp"}, {"other tenants of its lane", "flood", "news"}}

const probeRate, probeTenants = 100, 100

// sample is a probe's latency in milliseconds, and the flood's requests a second meanwhile.
type sample struct{ p50, p99, rate float64 }

// measure probes through c while the flood runs against addr.
func measure(ctx context.Context, c *client.Client, p probe, f flood, addr string, d time.Duration) (s sample, err error) {
	cmd, err := system.Self(f.id, addr)
	if err != nil {
		return s, err
	}
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return s, err
	}
	if _, err = fmt.Fscanln(out, new(string)); err == nil {
		s, err = p.run(ctx, c, d)
	}
	err = errors.Join(err, in.Close())
	_, rateErr := fmt.Fscanln(out, &s.rate)
	return s, errors.Join(err, rateErr, cmd.Wait())
}

// run calls at random times, and does not wait for earlier responses.
func (p probe) run(ctx context.Context, c *client.Client, d time.Duration) (sample, error) {
	took := make([]float64, int(d.Seconds()*probeRate))
	var calls errgroup.Group
	next := time.Now()
	for i := range took {
		next = next.Add(time.Duration(rand.ExpFloat64() * float64(time.Second) / probeRate))
		time.Sleep(time.Until(next))
		calls.Go(func() error {
			sent := time.Now()
			err := c.Take(ctx, client.Work{Pool: p.pool, Category: p.category, Tenant: fmt.Sprint("light-", i%probeTenants)})
			took[i] = time.Since(sent).Seconds() * 1000
			return err
		})
	}
	err := calls.Wait()
	slices.Sort(took)
	return sample{p50: took[len(took)/2], p99: took[len(took)*99/100]}, err
}
