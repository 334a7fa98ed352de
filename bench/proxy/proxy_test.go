package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/bench/load"
)

// tampering serves the mock's responses with one replacement.
func tampering(t *testing.T, m *mock, old, replacement string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorded := httptest.NewRecorder()
		m.ServeHTTP(recorded, r)
		_, _ = w.Write([]byte(strings.Replace(recorded.Body.String(), old, replacement, 1)))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestWrongResponsesFailTheRun(t *testing.T) {
	for _, stream := range []bool{false, true} {
		for old, wrong := range map[string]bool{"absent": false, word(3): true, "stop": true, "total_tokens": true, "data: [DONE]": stream} {
			m := new(mock)
			_, err := m.checked(t.Context(), load.Count{Calls: 2}, newChat(tampering(t, m, old, "x"), stream, shortWords))
			if (err != nil) != wrong {
				t.Errorf("stream=%t with %q replaced: error %v, want an error: %t", stream, old, err, wrong)
			}
		}
	}
}

func TestResponsesThatSkipTheMockFailTheRun(t *testing.T) {
	other := httptest.NewServer(new(mock))
	defer other.Close()
	if _, err := new(mock).checked(t.Context(), load.Count{Calls: 1}, newChat(other.URL, false, shortWords)); err == nil {
		t.Error("a response from another server passed")
	}
}

func TestHeldStreamsComplete(t *testing.T) {
	m := new(mock)
	server := httptest.NewServer(m)
	defer server.Close()
	if err := m.holdStreams(t.Context(), server.URL, 20, chunkInterval); err != nil || m.calls.Load() != 20 {
		t.Errorf("%d of 20 streams, error %v", m.calls.Load(), err)
	}
}

func TestReportSubtractsTheMocksLatency(t *testing.T) {
	c := comparison{rates: [sides][]float64{{9000}, {4000}, {2000}, {100}}}
	for side, took := range [sides]time.Duration{1, 2, 3, 9} {
		c.latency[side].Took = []time.Duration{took * time.Millisecond}
	}
	text := report{comparisons: []comparison{c}}.markdown()
	for _, want := range []string{"**0.50**", "**20**", "| 1.0 ms | +1.0 ms | +2.0 ms | +8.0 ms |", "Did not complete"} {
		if !strings.Contains(text, want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
}
