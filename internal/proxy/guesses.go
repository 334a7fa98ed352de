package proxy

import (
	"sync"

	"github.com/admitd/admit/internal/proxy/billing"
)

// maxWarnedModels bounds the warnings of a route, since callers choose the names.
const maxWarnedModels = 1000

// warnedModels are the models whose price has been logged as a guess.
type warnedModels struct {
	mu    sync.Mutex
	names map[string]bool
}

// add reports whether the model is new.
func (w *warnedModels) add(model string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.names[model] || len(w.names) == maxWarnedModels {
		return false
	}
	if w.names == nil {
		w.names = map[string]bool{}
	}
	w.names[model] = true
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
	isNew := r.guessed.add(short(model))
	if isNew {
		r.log.Warn("the price of a call is a guess, so it is marked as estimated; update prices, prices_file or call_prices, "+
			"or list a field that does not change your bill in unbilled_fields", "model", short(model), "reason", c.Guess)
	}
}
