package proxy

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/llm"
)

// permitRecord is a call's last request for a permit. For a model API, the log shows its costs in every meter,
// even those that this policy does not use, so that it can be replayed under another policy.
type permitRecord struct {
	work   *client.Work
	bill   *billing.Bill
	target int
}

// permitAttrs returns the log attributes that a replay needs. Some values may be empty.
func (r *record) permitAttrs(c *call) [4]slog.Attr {
	costs, actual := llm.MeterTotal+"=1", ""
	if c.api.Kind != provider.Plain {
		estimate := r.permit.estimate()
		costs = listCosts(estimate)
		if r.settled {
			actual = listCosts(r.permit.bill.AllCosts(r.usage, r.money))
		} else if r.attempts > 0 { // it is not billed
			estimate[llm.MeterMoney] = 0
			actual = listCosts(estimate)
		}
	}
	return [...]slog.Attr{
		slog.String("category", keyValue(r.permit.work.Category)), slog.String("keys", listKeys(c)),
		slog.String("costs", costs), slog.String("actual_costs", actual),
	}
}

// estimate returns the call's estimated costs, as rate limits reserve them, or less if the call asked for less. It
// does not use a budget's larger reservation: the proxy lowers that until it fits, but a replay would refuse the
// call for it.
func (p permitRecord) estimate() billing.Costs {
	costs := p.bill.Expected(p.target)
	asked := billing.Costs{billing.NoMeter: p.work.Cost}
	maps.Copy(asked, p.work.Costs.Map())
	lowest := billing.Costs{}
	for meter, n := range asked {
		quantity := cmp.Or(billing.Quantity(meter), llm.MeterTotal)
		if other, found := lowest[quantity]; !found || n < other {
			lowest[quantity] = min(max(costs[quantity], 1), n) // a spent budget would still grant a cost of 0
		}
	}
	maps.Copy(costs, lowest)
	return costs
}

func listCosts(costs billing.Costs) string {
	b := make([]byte, 0, 96)
	for _, meter := range billing.Quantities {
		b = strconv.AppendInt(append(b, ","+meter+"="...), costs[meter], 10)
	}
	return string(b[1:])
}

// listKeys formats the call's keys as name=value pairs. It hashes the values that the record does not already show,
// since a header or a field of the body may be secret.
func listKeys(c *call) string {
	var items []string
	for name, value := range c.keys.Map() {
		if (value != c.caller.id() && value != c.api.Model()) || strings.Contains(value, ",") {
			sum := sha256.Sum256([]byte(value))
			value = hex.EncodeToString(sum[:8])
		}
		items = append(items, name+"="+value)
	}
	slices.Sort(items)
	return strings.Join(items, ",")
}
