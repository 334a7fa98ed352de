package main

import (
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/node"
)

func TestTheLinkSignsIn(t *testing.T) {
	for _, c := range []struct {
		addr                 string
		required, onTerminal bool
	}{
		{"127.0.0.1:7422", true, true},
		{"127.0.0.1:7422", false, false},
		{"[::]:7422", false, false},
	} {
		got := webUILink("http", c.addr, &node.AdminToken{Secret: "a+b", Required: c.required}, c.onTerminal)
		if want := "http://127.0.0.1:7422/#token=a%2Bb"; got != want {
			t.Errorf("%+v: got %s, want %s", c, got, want)
		}
	}
}
