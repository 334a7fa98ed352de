package convert

import (
	"testing"

	"github.com/admitd/admit/admission"
)

// pageKinds parse a token and write it again.
var pageKinds = []struct {
	kind    byte
	scope   []byte
	rewrite func(c Checker, token string) string
}{
	{entryKind, entryScope(admission.ListFilter{}), func(c Checker, token string) string {
		return entryToken(admission.ListFilter{}, c.entryPage("f", token, admission.ListFilter{}))
	}},
	{deadKind, deadScope("p", admission.DeadFilter{}), func(c Checker, token string) string {
		return deadToken("p", admission.DeadFilter{}, c.deadPage("f", token, "p", admission.DeadFilter{}))
	}},
	{RedriveKind, deadScope("p", admission.DeadFilter{}), rewriteCursor(RedriveKind)},
	{PurgeKind, deadScope("p", admission.DeadFilter{}), rewriteCursor(PurgeKind)},
	{tenantKind, []byte("p"), func(c Checker, token string) string { return tenantToken("p", c.tenantPage("f", token, "p")) }},
	{permitKind, permitScope(admission.PermitFilter{}), func(c Checker, token string) string {
		return permitToken(admission.PermitFilter{}, c.permitPage("f", token, admission.PermitFilter{}))
	}},
}

func rewriteCursor(kind byte) func(Checker, string) string {
	return func(c Checker, token string) string {
		at := c.cursor(kind, "f", token, "p", admission.DeadFilter{})
		if at == (admission.DeadCursor{}) { // CursorToken writes the start as no token
			return sealPage(kind, deadScope("p", admission.DeadFilter{}), make([]byte, 24))
		}
		return CursorToken(kind, "p", admission.DeadFilter{}, at)
	}
}

// A parser accepts only what the server could have written. The input is also tried with a
// valid checksum, which a caller can compute and the fuzzer would not find.
func FuzzPageTokens(f *testing.F) {
	for _, size := range []int{0, 11, 12, 15, 16, 17, 24, 25, maxPageToken} {
		f.Add(make([]byte, size))
	}
	f.Add([]byte(tenantToken("p", "acme")))
	f.Add([]byte(tenantToken("p", "acme") + "\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, p := range pageKinds {
			for _, token := range []string{string(input), sealPage(p.kind, p.scope, input)} {
				c := NewChecker()
				if again := p.rewrite(c, token); token != "" && c.Err() == nil && again != token {
					t.Errorf("kind %c: accepted %q, which is written as %q", p.kind, token, again)
				}
			}
		}
	})
}
