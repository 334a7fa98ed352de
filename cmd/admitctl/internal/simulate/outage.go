package simulate

import (
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

// Outage describes when a stream's endpoints are down. Its calls are then released as FAILED, with overloaded set. The
// zero value means no outage.
type Outage struct {
	// FailsAfter is how long such a call takes: its timeout if they hang, or a moment if they refuse.
	FailsAfter time.Duration
	// The outage begins at From, and repeats every Every if that is set. Lasts is its length, or 0 if it never ends.
	From, Lasts, Every time.Duration
}

func (o Outage) at(now admission.Instant) bool {
	since := time.Duration(now) - o.From
	if o.FailsAfter == 0 || since < 0 {
		return false
	}
	if o.Every > 0 {
		since %= o.Every
	}
	return o.Lasts == 0 || since < o.Lasts
}

func (r *parser) outage(node *yaml.Node) (o Outage) {
	for _, p := range r.Known(node, "a mapping with fails_after", "outage field", []string{"fails_after", "from", "lasts", "every"}) {
		switch p.Key.Value {
		case "fails_after":
			o.FailsAfter = r.Duration(p.Value, time.Millisecond, maxSpan)
		case "from":
			o.From = r.Duration(p.Value, 0, maxSpan)
		case "lasts":
			o.Lasts = r.Duration(p.Value, time.Millisecond, maxSpan)
		case "every":
			o.Every = r.Duration(p.Value, time.Millisecond, maxSpan)
		}
	}
	switch {
	case node.Kind != yaml.MappingNode:
	case o.FailsAfter == 0:
		r.Fail(node, "expected fails_after: how long a call takes to fail")
	case o.Every > 0 && (o.Lasts == 0 || o.Lasts >= o.Every):
		r.Fail(node, "expected lasts to be shorter than every, which is %s", o.Every)
	}
	return o
}
