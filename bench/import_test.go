package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/ratelimit"
	"github.com/admitd/admit/bench/system"
	"github.com/admitd/admit/internal/dev/mark"
)

var importSeed = flag.Uint64("import-seed", 1, "seed of the configurations and requests of TestImportDecidesAsTheReference")

const (
	codeOK   = rlsv3.RateLimitResponse_OK
	codeOver = rlsv3.RateLimitResponse_OVER_LIMIT
)

// TestImportDecidesAsTheReference sends the same requests to envoyproxy/ratelimit and to
// admitd with the imported policy. Only what docs/reference/envoy.md lists may differ.
func TestImportDecidesAsTheReference(t *testing.T) {
	mark.Nightly(t, "building envoyproxy/ratelimit takes minutes of CPU")
	const domains, domainsPerPolicy, requests = 40, 5, 150 // a policy file has at most 256 KiB
	g := generator{rand.New(rand.NewPCG(*importSeed, 0))}
	domain := func(i int) string { return fmt.Sprintf("namespace/gateway/%d", i) }
	var configs, prefixed [][]byte
	for i := range domains {
		config, err := json.Marshal(map[string]any{"domain": domain(i), "descriptors": g.descriptors(0)})
		if err != nil {
			t.Fatal(err)
		}
		configs, prefixed = append(configs, config), append(prefixed, []byte(innerWildcards.Replace(string(config))))
	}
	bin := t.TempDir()
	programs, err := admitd.Build(t.Context(), "..", bin)
	if err != nil {
		t.Fatal(err)
	}
	reference := ratelimit.New().WithConfigs(prefixed)
	c := comparison{T: t, seen: map[string]int{}}
	c.reference = startRateLimitService(t, reference, func() string { return reference.Targets()[0] })

	for i, config := range configs {
		if i%domainsPerPolicy == 0 {
			admit := admitd.New(programs, 1, "").WithPolicy(importPolicy(t, bin, configs[i:i+domainsPerPolicy]))
			c.admit = startRateLimitService(t, admit, admit.Target)
		}
		awaitLongWindow()
		for range requests {
			req := g.request(domain(i))
			if difference := c.compare(req); difference != "" {
				t.Fatalf("%s\nrequest: %v\nconfiguration: %s", difference, req, config)
			}
		}
	}
	t.Logf("compared descriptors: %v", c.seen)
	for _, kind := range []string{
		"OK", "OVER_LIMIT", "no limit", "unlimited", "shadow", "zero limit", "own limit", "zero hits at the limit",
		"SECOND", "MINUTE", "HOUR", "DAY", "WEEK", "MONTH", "YEAR",
	} {
		if c.seen[kind] == 0 {
			t.Errorf("no descriptor of the kind %q was compared", kind)
		}
	}
}

// awaitLongWindow waits for midnight UTC if it is near: the reference's windows of a day
// or more all end then.
func awaitLongWindow() {
	const day = 24 * time.Hour
	if left := time.Until(time.Now().Truncate(day).Add(day)); left < 2*time.Minute {
		time.Sleep(left + time.Second)
	}
}

func importPolicy(t *testing.T, bin string, configs [][]byte) []byte {
	t.Helper()
	var notes bytes.Buffer
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "admitctl"), "policy", "import", "envoy-ratelimit", "-")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(bytes.Join(configs, []byte("\n---\n"))), &notes
	policy, err := cmd.Output()
	if err != nil {
		t.Fatalf("import: %v\n%s", err, &notes)
	}
	return policy
}

func startRateLimitService(t *testing.T, s system.System, target func() string) rlsv3.RateLimitServiceClient {
	t.Helper()
	dir := t.TempDir()
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	if err := s.Start(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	conn, err := system.Dial(target())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return rlsv3.NewRateLimitServiceClient(conn)
}

type comparison struct {
	*testing.T
	reference, admit rlsv3.RateLimitServiceClient
	// seen counts the compared descriptors by kind.
	seen map[string]int
}

func (c comparison) ask(service rlsv3.RateLimitServiceClient, req *rlsv3.RateLimitRequest) *rlsv3.RateLimitResponse {
	resp, err := service.ShouldRateLimit(c.Context(), req)
	if err != nil || len(resp.GetStatuses()) != len(req.GetDescriptors()) {
		c.Fatalf("request %v: %v, %v", req, resp, err)
	}
	return resp
}

// compare sends the request to both services and describes the difference, if any.
func (c comparison) compare(req *rlsv3.RateLimitRequest) string {
	want, got := c.ask(c.reference, req), c.ask(c.admit, req)
	for i, d := range req.GetDescriptors() {
		c.count(d, want.Statuses[i])
		allowDifferences(d, want, want.Statuses[i])
	}
	charged := got
	if got.GetOverallCode() == codeOver {
		charged = c.ask(c.admit, unchargedHits(req))
	}
	if w, g := describe(want, leastRemaining(want)), describe(got, leastRemaining(charged)); w != g {
		return fmt.Sprintf("reference: %s\nadmit:     %s", w, g)
	}
	return ""
}

func zeroHits(d *commonv3.RateLimitDescriptor) bool {
	return d.GetHitsAddend() != nil && d.GetHitsAddend().GetValue() == 0
}

func (c comparison) count(d *commonv3.RateLimitDescriptor, s *rlsv3.RateLimitResponse_DescriptorStatus) {
	switch l := s.GetCurrentLimit(); {
	case s.GetLimitRemaining() == math.MaxUint32:
		c.seen["unlimited"]++
	case l == nil:
		c.seen["no limit"]++
	case l.GetName() == shadowName:
		c.seen["shadow"]++
	case l.GetRequestsPerUnit() == 0:
		c.seen["zero limit"]++
	case zeroHits(d) && s.GetCode() == codeOK && s.GetLimitRemaining() == 0:
		c.seen["zero hits at the limit"]++
	case d.GetLimit() != nil:
		c.seen["own limit"]++
	default:
		c.seen[s.GetCode().String()]++
		c.seen[l.GetUnit().String()]++
	}
}

// allowDifferences applies the documented differences to a status of the reference.
func allowDifferences(d *commonv3.RateLimitDescriptor, resp *rlsv3.RateLimitResponse, s *rlsv3.RateLimitResponse_DescriptorStatus) {
	switch l := s.GetCurrentLimit(); {
	case l.GetName() == shadowName:
		s.CurrentLimit = nil
	case l != nil && l.GetRequestsPerUnit() == 0:
		if zeroHits(d) {
			s.Code, resp.OverallCode = codeOver, codeOver
		}
		if d.GetLimit() == nil {
			l.Unit = rlsv3.RateLimitResponse_RateLimit_UNKNOWN
		}
	}
}

// unchargedHits states the single hits of a denied request, which only the reference has
// counted. After it both services have the same counts again.
func unchargedHits(denied *rlsv3.RateLimitRequest) *rlsv3.RateLimitRequest {
	req := proto.CloneOf(denied)
	for _, d := range req.GetDescriptors() {
		if d.GetHitsAddend() == nil && req.GetHitsAddend() <= 1 {
			d.HitsAddend = wrapperspb.UInt64(1)
		} else {
			d.HitsAddend = wrapperspb.UInt64(0)
		}
	}
	return req
}

// leastRemaining is the number that Envoy puts in x-ratelimit-remaining, of the limits
// that time does not change during the test.
func leastRemaining(resp *rlsv3.RateLimitResponse) uint32 {
	least := uint32(math.MaxUint32)
	for _, s := range resp.GetStatuses() {
		if l := s.GetCurrentLimit(); l != nil && l.GetRequestsPerUnit() != plenty {
			least = min(least, s.GetLimitRemaining())
		}
	}
	return least
}

// describe prints what must be equal in two responses.
func describe(resp *rlsv3.RateLimitResponse, remaining uint32) string {
	text := fmt.Sprintf("%s, %d remaining, headers %v", resp.GetOverallCode(), remaining, resp.GetResponseHeadersToAdd())
	for _, s := range resp.GetStatuses() {
		text += " | " + s.GetCode().String()
		if l := s.GetCurrentLimit(); l != nil {
			text += fmt.Sprintf(" %d per %d %s", l.GetRequestsPerUnit(), max(l.GetUnitMultiplier().GetValue(), 1), l.GetUnit())
		}
	}
	return text
}
