package cli

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestEachPage(t *testing.T) {
	const rows = 2500
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		limit  int
		failAt string
		want   []string // size@token of each call
		err    error
	}{
		"no limit":              {want: []string{"1000@", "1000@1000", "1000@2000"}},
		"limit within one page": {limit: 7, want: []string{"7@"}},
		"limit across pages":    {limit: 1200, want: []string{"1000@", "200@1000"}},
		"limit beyond the end":  {limit: 2600, want: []string{"1000@", "1000@1000", "600@2000"}},
		"error":                 {failAt: "1000", want: []string{"1000@", "1000@1000"}, err: broken},
	} {
		var calls []string
		total := 0
		err := (&ListFlags{Limit: c.limit}).EachPage(func(size int32, token string) (int, string, error) {
			calls = append(calls, fmt.Sprint(size, "@", token))
			if total = min(total+int(size), rows); total == rows {
				return total, "", nil
			}
			if c.err != nil && token == c.failAt {
				return total, fmt.Sprint(total), c.err
			}
			return total, fmt.Sprint(total), nil
		})
		if err != c.err || !slices.Equal(calls, c.want) {
			t.Errorf("%s: got %q, %v; want %q, %v", name, calls, err, c.want, c.err)
		}
	}
}

// A filtered list can have empty pages before its first match.
func TestEachPageGoesOnAfterAnEmptyPage(t *testing.T) {
	tokens := map[string]string{"": "a", "a": "b", "b": ""}
	calls := 0
	err := (&ListFlags{}).EachPage(func(_ int32, token string) (int, string, error) {
		calls++
		return 0, tokens[token], nil
	})
	if err != nil || calls != len(tokens) {
		t.Errorf("got %d calls and %v, want %d", calls, err, len(tokens))
	}
}
