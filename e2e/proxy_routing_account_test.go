package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// condition is how a mock account behaves.
type condition int32

const (
	healthy condition = iota
	frozen
	outOfCredit
	refusesInStreams
)

// mockAccount serves the Responses API. The ID of a response begins with the name of the account that stores it.
type mockAccount struct {
	name      string
	condition atomic.Int32
	// turns has each *turn by its ID.
	turns *sync.Map
}

// turn is one request of a conversation.
type turn struct {
	// processed counts the accounts that worked on it, or may have.
	processed atomic.Int32
	atFrozen  atomic.Bool
	giveUp    func()
}

func (a *mockAccount) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var body struct {
		Previous string `json:"previous_response_id"`
	}
	text, _ := io.ReadAll(req.Body)
	json.Unmarshal(text, &body)
	id, now := req.Header.Get("X-Turn"), condition(a.condition.Load())
	known, _ := a.turns.LoadOrStore(id, &turn{giveUp: func() {}}) // a probe is none
	t := known.(*turn)
	reject := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error": {"code": %q}}`, code)
	}
	event := func(format string, args ...any) {
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprintf(w, "data: "+format+"\n\n", args...)
		w.(http.Flusher).Flush()
	}
	switch {
	case now == frozen:
		t.processed.Add(1)
		t.atFrozen.Store(true)
		time.AfterFunc(2*time.Second, t.giveUp)
		<-req.Context().Done()
	case req.Method == http.MethodGet:
		io.WriteString(w, `{"data": []}`)
	case now == outOfCredit:
		reject(http.StatusTooManyRequests, "insufficient_quota")
	case body.Previous != "" && !strings.HasPrefix(body.Previous, a.name+"-"):
		reject(http.StatusBadRequest, "previous_response_not_found")
	case now == refusesInStreams:
		event(`{"type": "response.created", "response": {"status": "in_progress"}}`)
		event(`{"type": "response.failed", "response": {"error": {"code": "server_is_overloaded"}}}`)
	default:
		t.processed.Add(1)
		event(`{"type": "response.created", "response": {"status": "in_progress"}}`)
		time.Sleep(50 * time.Millisecond)
		event(`{"type": "response.output_text.delta", "delta": "Done"}`)
		time.Sleep(200 * time.Millisecond)
		event(`{"type": "response.completed", "response": {"id": "%s-%s", "usage": {"input_tokens": 900, "output_tokens": 20}}}`, a.name, id)
	}
}
