package proxy

import (
	"cmp"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

// checkFirstByte reports overload if a call's first token came late, or had not come when the call ended. That is the
// only sign of a server that queues instead of refusing.
//
// A response that is not streamed shows no first token, so the time to write its output is deducted.
func (x *exchange) checkFirstByte(p *client.Permit, firstByte time.Time, r provider.Report) {
	if x.route.FirstByteTarget == 0 {
		return
	}
	waited := cmp.Or(firstByte, time.Now()).Sub(x.sentAt).Seconds()
	if x.call.Kind == provider.Counted && !x.call.Streams {
		waited -= cmp.Or(r.WritingSeconds, float64(r.Total().AllOutput())*x.route.TokenTime.Seconds())
	}
	x.route.metrics.firstByte.Observe(max(waited, 0))
	if waited > x.route.FirstByteTarget.Seconds() {
		p.SetOverloaded()
	}
}
