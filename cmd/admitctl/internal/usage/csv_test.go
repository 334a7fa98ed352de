package usage

import (
	"testing"
)

func TestNamesStayText(t *testing.T) {
	for _, name := range []string{"", "acme", "gpt-4o", "(other)", "3f2a-77", "marketing", "a@b.example", "東京"} {
		if got := asText(name); got != name {
			t.Errorf("%q became %q", name, got)
		}
	}
	for _, name := range []string{"=1+1", "+a", "-a", "@a", " =a", "007", "1e5", "2027-01", "MAR1", "True", "'a"} {
		if got := asText(name); got != "'"+name {
			t.Errorf("%q became %q", name, got)
		}
	}
	if got := asText("a;=b\n=c"); got != `a;'=b\n=c` {
		t.Errorf("got %q", got)
	}
}
