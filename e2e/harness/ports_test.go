package harness

import "testing"

func TestNoAddressIsFreeTwice(t *testing.T) {
	given := map[string]bool{}
	for range 1000 {
		addr := freeAddr(t, "127.0.0.1")
		if given[addr] {
			t.Fatalf("%s again after %d others", addr, len(given))
		}
		given[addr] = true
	}
}
