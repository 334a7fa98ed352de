package e2e

import (
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/e2e/judge"
)

// checkBooks compares the provider's books with what was scheduled, after the workers have exited.
func (c *campaign) checkBooks() {
	t, p := c.t, c.provider
	p.mu.Lock()
	defer p.mu.Unlock()
	var missed, extra []string
	delivered, invalid := 0, 0
	for key, want := range c.want {
		if invalidRecipient(key) {
			want = 0
			invalid++
		}
		got := p.delivered[key]
		delivered += got
		if got < want {
			missed = append(missed, key)
		} else if got > want {
			extra = append(extra, key)
		}
	}
	if len(missed)+len(extra) > 0 {
		t.Errorf("%d recipients were missed, such as %v, and %d got too many emails, such as %v",
			len(missed), missed[:min(len(missed), 5)], len(extra), extra[:min(len(extra), 5)])
	}
	if dead := strings.Count(c.admitctl("", "dead", "list", "email", "--limit", "0"), " june/"); dead != invalid {
		t.Errorf("%d dead letters for %d invalid addresses", dead, invalid)
	}
	if most := c.emails/100*101/100 + 10; p.batches > most {
		t.Errorf("the emails took %d calls, want at most %d", p.batches, most)
	}
	if p.refused == 0 || len(p.deferred) == 0 {
		t.Errorf("the provider refused %d calls and deferred %d emails, want some of each", p.refused, len(p.deferred))
	}
	var cpu time.Duration
	for _, w := range c.workers {
		cpu += w.ProcessState.UserTime() + w.ProcessState.SystemTime()
	}
	harness.Figure(t, "%d recipients: %d delivered, %d invalid, %d deferred once, %d missed, %d with too many; %d batches, %d 429s; workers' CPU time %v",
		len(c.want), delivered, invalid, len(p.deferred), len(missed), len(extra), p.batches, p.refused, cpu.Round(time.Millisecond))
	c.checkLoginCodes()
}

// checkLoginCodes counts a code's wait in the batches that passed it, which holds on a busy machine. The full size also checks the time.
func (c *campaign) checkLoginCodes() {
	var waits []time.Duration
	for key, asked := range c.codes {
		sent := c.provider.codes[key]
		if got, passed := c.provider.delivered[key], sent.batches-asked.batches; got != 1 || passed > 3*c.callsPerSecond {
			c.t.Errorf("%s was sent %d times, after %d batches", key, got, passed)
		}
		waits = append(waits, sent.at.Sub(asked.at).Round(time.Millisecond))
	}
	harness.Figure(c.t, "%d login codes waited: p50 %v, p99 %v, max %v", len(waits), judge.Percentile(waits, 0.5), judge.Percentile(waits, 0.99), slices.Max(waits))
	if *fullSize && slices.Max(waits) > 10*time.Second {
		c.t.Errorf("a login code waited %v, want at most 10 s", slices.Max(waits))
	}
}

func (c *campaign) reportMemory(when string) {
	if !*fullSize {
		return
	}
	for i, node := range c.cluster.Nodes {
		now, peak := node.ResidentBytes()
		harness.Figure(c.t, "node %d %s: %d MiB, at most %d MiB", i+1, when, now>>20, peak>>20)
	}
}
