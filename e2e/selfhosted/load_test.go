package selfhosted

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const flooders, shortTokens = 32, 2

// load is one tenant that floods the servers and one that sends short calls, both in the same lane.
type load struct {
	began time.Time
	stop  func()
	mu    sync.Mutex
	ended []call
}

type call struct {
	tokens int
	// wait is the time to the first token, and server who sent that.
	wait   time.Duration
	server string
	end    time.Time
	err    error
}

// startLoad spreads the calls evenly over the URLs.
func startLoad(t testing.TB, shortEvery time.Duration, urls ...string) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	l := &load{began: time.Now(), stop: func() { cancel(); callers.Wait() }}
	t.Cleanup(l.stop)
	for i := range flooders {
		callers.Go(func() {
			for sizes := rand.New(rand.NewPCG(1, uint64(i))); ctx.Err() == nil && len(l.failures()) < flooders; {
				l.record(stream(ctx, urls[i%len(urls)], "flood", 16+sizes.IntN(33)))
			}
		})
	}
	callers.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			callers.Go(func() { l.record(stream(ctx, urls[i%len(urls)], "short", shortTokens)) })
			time.Sleep(shortEvery)
		}
	})
	return l
}

func post(ctx context.Context, url, tenant, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header, req.Close = http.Header{"X-Tenant": {tenant}, "Content-Type": {"application/json"}}, true
	return http.DefaultClient.Do(req)
}

func chat(tokens int) string {
	return fmt.Sprintf(`{"model":"chat","messages":[{"role":"user","content":"Tell a long story."}],"stream":true,"ignore_eos":true,"max_tokens":%d}`, tokens)
}

func stream(ctx context.Context, url, tenant string, tokens int) call {
	c, sent := call{tokens: tokens}, time.Now()
	resp, err := post(ctx, url+"/v1/chat/completions", tenant, chat(tokens))
	if c.err = err; err != nil {
		return c
	}
	defer resp.Body.Close()
	var last string
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if lines.Text() != "" {
			last = strings.TrimPrefix(lines.Text(), "data: ")
		}
		var chunk struct{ Model string }
		if c.wait == 0 && strings.Contains(last, `"content":"`) && json.Unmarshal([]byte(last), &chunk) == nil {
			c.wait, c.server = time.Since(sent), chunk.Model
		}
	}
	if last != "[DONE]" {
		c.err = fmt.Errorf("status %d, ending with %q", resp.StatusCode, last)
	}
	return c
}

func (l *load) record(c call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.end = time.Now()
	l.ended = append(l.ended, c)
}

func (l *load) calls() []call {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.ended)
}

func (l *load) failures() []call {
	return slices.DeleteFunc(l.calls(), func(c call) bool { return c.err == nil })
}

func (l *load) wantNoFailure(t testing.TB) {
	if failed := l.failures(); len(failed) > 0 {
		t.Fatalf("%d calls failed, the first with %v", len(failed), failed[0].err)
	}
}

// await waits until n more calls have ended.
func (l *load) await(t testing.TB, n int) {
	n += len(l.calls())
	harness.WaitFor(t, 5*time.Minute, "calls to end", func() bool { return len(l.calls()) >= n })
}

type figures struct {
	tokens, shortCalls        int
	span, waited, longestWait time.Duration
}

// add counts the calls that have ended since a time.
func (f *figures) add(l *load, since time.Time) {
	f.span += time.Since(since)
	for _, c := range l.calls() {
		if c.end.Before(since) {
			continue
		}
		if f.tokens += c.tokens; c.tokens == shortTokens {
			f.shortCalls++
			f.waited, f.longestWait = f.waited+c.wait, max(f.longestWait, c.wait)
		}
	}
}

func (f figures) tokensPerSecond() float64 { return float64(f.tokens) / f.span.Seconds() }
func (f figures) meanWait() float64        { return f.waited.Seconds() / float64(f.shortCalls) }

func (f figures) String() string {
	return fmt.Sprintf("%.1f tokens/s; %d short calls waited %.2f s on average and %.2f s at most",
		f.tokensPerSecond(), f.shortCalls, f.meanWait(), f.longestWait.Seconds())
}
