package main

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

// A node that takes the connection and then says nothing.
func TestNoAnswer(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var stdout, stderr bytes.Buffer
	args := []string{"--addr", silent.Addr().String(), "--timeout", "50ms", "health"}
	if code := run(args, strings.NewReader(""), &stdout, &stderr); code != cli.ExitDeadline {
		t.Errorf("exit code %d, want %d", code, cli.ExitDeadline)
	}
	want := "admitctl: no response from " + silent.Addr().String() + " within the timeout (DeadlineExceeded)\n"
	if stderr.String() != want || stdout.Len() != 0 {
		t.Errorf("stderr %q, want %q; stdout %q", stderr.String(), want, stdout.String())
	}
}
