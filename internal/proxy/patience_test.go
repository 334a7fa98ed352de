package proxy

import (
	"testing"
	"time"

	"github.com/admitd/admit/internal/proxy/provider"
	"github.com/admitd/admit/internal/proxy/targets"
)

func TestHowLongACallMayKeepATargetQuiet(t *testing.T) {
	r := route{Route: Route{FirstByteTarget: 2 * time.Second, TokenTime: 100 * time.Millisecond, TargetTimeout: time.Hour}}
	for name, c := range map[string]struct {
		kind   provider.Kind
		call   provider.Call
		output int64
		want   time.Duration
	}{
		"stream":           {provider.Counted, provider.Call{Streams: true}, 600, time.Minute},
		"whole response":   {provider.Counted, provider.Call{}, 600, 2 * time.Minute},
		"endless response": {provider.Counted, provider.Call{}, 1 << 50, time.Hour + time.Minute},
		"embeddings":       {provider.Counted, provider.Call{}, 0, targets.Forever},
		"background":       {provider.Counted, provider.Call{Streams: true, Background: true}, 600, targets.Forever},
		"not counted":      {provider.Plain, provider.Call{Streams: true}, 0, targets.Forever},
	} {
		c.call.Kind = c.kind
		if got := r.patience(&c.call, c.output); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
