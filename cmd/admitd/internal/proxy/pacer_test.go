package proxy_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The reset makes the cluster grant a call soon after the last was sent, as it does if that one was held up.
func TestSendsKeepToASlidingBucket(t *testing.T) {
	t.Parallel()
	r := newRig(t, "buckets: [{name: calls, scope: POOL, capacity: 2, period: 2s, sliding: true, charge: PERMIT}]", ok).start("")
	began := time.Now()
	r.want(r.post("a", "/", ""), http.StatusOK, "done")
	r.want(r.post("a", "/", ""), http.StatusOK, "done")
	if _, err := r.admit.Policy().ResetBucket(t.Context(), &admitv1.ResetBucketRequest{Pool: "p", Bucket: "calls"}); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("b", "/", ""), http.StatusOK, "done")
	if took := time.Since(began); took < 1900*time.Millisecond {
		t.Errorf("the target got three calls within %s, and allows two in 2s", took)
	}
}

func TestShadowModeHoldsNothingBack(t *testing.T) {
	t.Parallel()
	r := newRig(t, "enforcement: SHADOW, buckets: [{name: calls, scope: POOL, capacity: 1, period: 59s, sliding: true, charge: PERMIT}]", ok).start("")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for range 3 { // a pacer would take two minutes
		resp, err := r.open(ctx, http.MethodGet, "/", "", "X-Tenant: a")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
}

func TestABacklogFollowsARaisedLimit(t *testing.T) {
	t.Parallel()
	const pool = "buckets: [{name: calls, scope: POOL, capacity: %d, period: 59s, sliding: true, charge: PERMIT}]"
	r := newRig(t, fmt.Sprintf(pool, 1), ok).start("")
	r.want(r.post("a", "/", ""), http.StatusOK, "done")
	backlog := []<-chan response{r.later("a", "/"), r.later("a", "/"), r.later("a", "/")}
	r.await(0, 3)
	r.file("policy.yaml", "pools: [{name: p, "+fmt.Sprintf(pool, 10)+"}]")
	if err := r.node.ApplyPolicyFile(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.await(0, 0) // the old limit would take three minutes
	for _, done := range backlog {
		r.want(<-done, http.StatusOK, "done")
	}
}
