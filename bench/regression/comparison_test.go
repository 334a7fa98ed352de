package main

import "testing"

func TestMoreThanTenPercentFails(t *testing.T) {
	same := pair{100, 100}
	for name, c := range map[string]struct {
		comparison
		fails bool
	}{
		"at the limit":     {comparison{cpu: pair{100, 110}, heap: pair{100, 110}}, false},
		"less":             {comparison{cpu: pair{100, 50}, heap: pair{100, 50}}, false},
		"a higher peak":    {comparison{cpu: same, heap: same, peak: pair{100, 200}}, false},
		"a small heap":     {comparison{cpu: same, heap: pair{9, 11}}, false},
		"more CPU time":    {comparison{cpu: pair{100, 111}, heap: same}, true},
		"more heap":        {comparison{cpu: same, heap: pair{100, 111}}, true},
		"nothing measured": {comparison{}, true},
	} {
		if err := c.check(); (err != nil) != c.fails {
			t.Errorf("%s: got %v, want failure: %v", name, err, c.fails)
		}
	}
}
