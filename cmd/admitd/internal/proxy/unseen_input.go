package proxy

import (
	"sync"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

const (
	// warmUpCalls is how many calls must end before a budget stops reserving a part of the model's input limit.
	warmUpCalls = 8
	// A call's unseen input is remembered for between one and two times recentCalls further calls.
	recentCalls = 100
	// maxInputHistories limits a pool's (tenant, model) pairs. A pair that is evicted warms up again.
	maxInputHistories = 1 << 16
)

// unseenInputs predicts the input that a request does not show, such as a stored thread, search results or a linked
// image. Providers keep adding such inputs, so it goes only by what the tenant's calls to the model were charged.
//
// A budget reserves the largest recent unseen input with each call. A few calls say little about the next, so it also
// reserves at least the model's input limit at first, and halves that with each call that ends. For example, small calls
// to a model that reads 200,000 tokens reserve 200,000, then 100,000, and after warmUpCalls only their own size.
//
// Whatever is forgotten, by eviction or a restart, makes calls reserve the limit again.
type unseenInputs struct {
	mu        sync.Mutex
	histories map[tenantModel]inputHistory
}

type tenantModel struct{ tenant, model string }

// inputHistory has the largest unseen input in the current and in the previous run of recentCalls calls.
type inputHistory struct{ calls, current, previous int64 }

func (u *unseenInputs) predict(tenant, model string) provider.Unseen {
	u.mu.Lock()
	defer u.mu.Unlock()
	h := u.histories[tenantModel{tenant, model}]
	unseen := provider.Unseen{Tokens: max(h.current, h.previous)}
	if h.calls < warmUpCalls {
		unseen.LimitDivisor = 1 << h.calls
	}
	return unseen
}

// record notes the unseen input of a call that has ended.
func (u *unseenInputs) record(tenant, model string, tokens int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.histories == nil {
		u.histories = map[tenantModel]inputHistory{}
	}
	h, known := u.histories[tenantModel{tenant, model}]
	if !known && len(u.histories) == maxInputHistories {
		for random := range u.histories {
			delete(u.histories, random)
			break
		}
	}
	if h.calls%recentCalls == 0 {
		h.current, h.previous = 0, h.current
	}
	h.calls, h.current = h.calls+1, max(h.current, tokens)
	u.histories[tenantModel{tenant, model}] = h
}
