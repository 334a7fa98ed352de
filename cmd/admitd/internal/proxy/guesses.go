package proxy

import (
	"sync"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
)

// maxWarnedNames limits the names that a route warns about, since callers choose them.
const maxWarnedNames = 1000

// warnedNames is the set of models that a warning has been logged for.
type warnedNames struct {
	mu    sync.Mutex
	names map[string]bool
}

// add adds a name, and reports whether it is new. It returns false once the set is full.
func (w *warnedNames) add(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.names[name] || len(w.names) == maxWarnedNames {
		return false
	}
	if w.names == nil {
		w.names = map[string]bool{}
	}
	w.names[name] = true
	return true
}

// noteGuess counts an unpriced call, and warns once for each model whose price is a guess.
func (r *route) noteGuess(model string, c billing.Charge) {
	if c.Unpriced {
		r.metrics.unpriced.Inc()
	}
	if c.Guess == "" || model == "" {
		return
	}
	isNew := r.guessed.add(keyValue(model))
	if isNew {
		r.log.Warn("the price of a call is a guess, so it is marked as estimated; update prices, prices_file or call_prices, "+
			"or list a field that does not change your bill in unbilled_fields", "model", keyValue(model), "reason", c.Guess)
	}
}
