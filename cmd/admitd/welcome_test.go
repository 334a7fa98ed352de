package main

import (
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/node"
)

func TestTheAdminTokenIsPrintedOnlyToATerminal(t *testing.T) {
	for onTerminal, want := range map[bool]string{
		true:  "http://127.0.0.1:7422/#token=a%2Bb",
		false: "http://127.0.0.1:7422/ with the admin token in data/admin.token",
	} {
		for addr, required := range map[string]bool{"127.0.0.1:7422": true, "[::]:7422": false} {
			token := &node.AdminToken{File: "data/admin.token", Secret: "a+b", Required: required}
			if got := webUILink("http", addr, token, onTerminal); got != want {
				t.Errorf("%s: got %s, want %s", addr, got, want)
			}
		}
	}
}
