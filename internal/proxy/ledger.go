package proxy

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// meterCacheRead is for the ledger alone, where it completes Anthropic's input.
const meterCacheRead = "cache_read"

// ledger is what a pool's usage ledger records and the proxy can supply. It is zero if the pool has none.
type ledger struct {
	meters      []string
	model, user bool
}

func newLedger(u *admitv1.UsageLedger) ledger {
	l := ledger{model: slices.Contains(u.GetBy(), "model"), user: slices.Contains(u.GetBy(), "user")}
	if u != nil {
		l.meters = append([]string{provider.MeterInput, provider.MeterOutput, meterCacheRead, provider.MeterMoney}, u.GetMeters()...)
	}
	return l
}

func (l *ledger) fills(key string) bool { return l.model && key == "model" || l.user && key == "user" }

// addKeys adds the call's model and user, unless the route has its own source for that key.
func (l *ledger) addKeys(keys client.Keys, r *route, call *provider.Call, req *provider.Request) {
	if r.generic() || !call.Generates() {
		return
	}
	set := func(key, value string) {
		if value != "" && !r.fills(key) {
			keys[key] = short(value)
		}
	}
	if l.model {
		set("model", call.Model())
	}
	if l.user {
		set("user", cmp.Or(req.Field("user"), req.Field("safety_identifier"), req.Field("metadata.user_id")))
	}
}

// addMeters adds the recorded meters that no bucket has put into costs. all is by quantity.
func (l *ledger) addMeters(costs client.Amounts, all map[string]int64) {
	for _, meter := range l.meters {
		_, counted := costs[meter]
		if n, known := all[meter]; known && !counted {
			costs[meter] = n
		}
	}
}
