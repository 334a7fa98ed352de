package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// These parts of TestProxyLLM check what a program sees of single calls.

func (a *llmAccount) checkPlainCall(t *testing.T) {
	call := a.streamed("other", llmPrompt(20, 100), 4096)
	call.Stream = false
	if r := a.sdk.do(t.Context(), call); r.Error != "" || r.TextBytes != 20*len(llmToken) || r.OutputTokens != 20 {
		t.Errorf("got %+v, want the text and usage of 20 tokens", r)
	}
}

func (a *llmAccount) checkBadKey(t *testing.T) {
	call := a.streamed("other", llmPrompt(20, 100), 100)
	call.Key = "not-a-key"
	if r := a.sdk.do(t.Context(), call); r.Error != "AuthenticationError" {
		t.Errorf("got %+v, want AuthenticationError", r)
	}
}

// The provider never ends this stream, so its first text also shows that the proxy does not buffer.
func (a *llmAccount) checkEarlyClose(t *testing.T) {
	call := a.streamed("other", llmPrompt("stall", 100), 100)
	call.CloseEarly = true
	if r := a.sdk.do(t.Context(), call); r.Error != "" || r.TextBytes == 0 {
		t.Fatalf("got %+v, want the first text", r)
	}
	harness.WaitFor(t, time.Minute, "the provider to see the cancellation", func() bool { return a.upstream.cancelled.Load() == 1 })
	a.awaitReleases(t)
}

// awaitReleases is needed because a response ends before its permit is released.
func (a *llmAccount) awaitReleases(t *testing.T) {
	t.Helper()
	a.cluster.await(t, "the release of every permit", func(active, _ int) bool { return active == 0 })
}

// trialPrompt spends the trial's budget.
const trialPrompt = llmTrialBudget

func (a *llmAccount) checkBudget(t *testing.T) {
	for range 2 {
		if r := a.sdk.do(t.Context(), a.streamed("trial", llmPrompt("fail", trialPrompt), 100)); r.Error != "InternalServerError" {
			t.Fatalf("got %+v, want the provider's InternalServerError", r)
		}
		a.awaitReleases(t)
	}
	a.stream(t.Context(), t, "trial", trialPrompt, 20, 100)
	a.checkBudgetIsSpent(t)
}

func (a *llmAccount) checkBudgetIsSpent(t *testing.T) {
	if time.Now().UTC().Add(6*time.Minute).Month() != a.month {
		t.Skip("a new month brings a new budget")
	}
	call := a.streamed("trial", llmPrompt(20, trialPrompt), 100)
	call.DefaultRetries = true
	began := time.Now()
	r := a.sdk.do(t.Context(), call)
	if r.Error != "RateLimitError" || !strings.Contains(r.Message, "token-budget") || r.Retries != 0 {
		t.Errorf("got %+v, want a RateLimitError that names the budget, without a retry", r)
	}
	if time.Since(began) >= time.Minute {
		t.Error("the call waited in the queue before it was refused")
	}
}
