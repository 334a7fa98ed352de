package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestTheLedgerGetsTheModelTheUserAndTheMoneyWithoutBuckets(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {by: [model, user], meters: [pages]}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"usage": {"input_tokens": 10, "cache_read_input_tokens": 100, "output_tokens": 5}}`)
	}).start("provider: anthropic\nprices: {big: {input: 2, output: 10, cache_read: 1}}")
	for _, body := range []string{`{"model": "big", "metadata": {"user_id": "u1"}}`, `{"model": "unpriced", "user": "u2"}`} {
		r.want(r.post("a", "/v1/messages", body), http.StatusOK, "")
	}
	r.await(0, 0)
	got := ""
	for row, err := range r.admit.UsageRows(t.Context(), &admitv1.GetUsageRequest{Pool: "p", FromDate: "2020-01", By: []string{"model", "user"}, PageSize: 1}) {
		got += fmt.Sprintln(row.GetGroup(), row.GetMeters(), err)
	}
	const want = `map[model:big user:u1] map[cache_read:100 input:10 money:170 output:5] <nil>
map[model:unpriced user:u2] map[cache_read:100 input:10 output:5] <nil>
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
