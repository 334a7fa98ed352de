package policy

import (
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/rpc/apilimit"
)

// maxKeyValue is the API's limit on the bytes of a key's value.
const maxKeyValue = 256

var requestName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// Named returns the pairs of a mapping whose keys name meters, buckets or keys.
func (r *Reader) Named(node *yaml.Node, what string) []Pair {
	pairs := r.Pairs(node, what)
	if len(pairs) > apilimit.Named {
		r.Fail(node, "expected at most %d names, got %d", apilimit.Named, len(pairs))
	}
	for _, p := range pairs {
		if !requestName.MatchString(p.Key.Value) {
			r.Fail(p.Key, "expected a name of 1 to 64 of A-Z a-z 0-9 . _ -, got %s", Found(p.Key))
		}
	}
	return pairs
}

// Amounts reads a mapping from meter or bucket names to numbers of tokens.
func (r *Reader) Amounts(node *yaml.Node) admission.Amounts {
	amounts := map[string]int64{}
	for _, p := range r.Named(node, "tokens by name, such as {input: 3000}") {
		amounts[p.Key.Value] = r.Number(p.Value, 0, admission.MaxTokens)
	}
	return admission.NewAmounts(amounts)
}

// KeyValue returns a value for a KEY bucket.
func (r *Reader) KeyValue(node *yaml.Node) string {
	problems := len(r.Problems)
	value := r.Text(node)
	if len(r.Problems) == problems && (value == "" || len(value) > maxKeyValue) {
		r.Fail(node, "expected a value of 1 to %d bytes, got %d", maxKeyValue, len(value))
	}
	return value
}

// Time returns a wall-clock time. The year must be from 1971 to 2150, so that a simulation can run for a century
// before admission.Wall overflows.
func (r *Reader) Time(node *yaml.Node) admission.Wall {
	t, err := new(input.TimeFormat).Parse(node.Value)
	if year := t.UTC().Year(); node.Kind != yaml.ScalarNode || err != nil || year < 1971 || year > 2150 {
		r.Fail(node, "expected a time from 1971 to 2150 such as 2030-01-31T23:00:00Z, got %s%s", Found(node), cause(err))
		return 0
	}
	return admission.Wall(t.UnixNano())
}
