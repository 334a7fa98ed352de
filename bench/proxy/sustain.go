package main

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/machine"
)

// watchMemory sends admit calls at a steady rate, half of the time as streams, and prints its peak memory ten times.
func (o options) watchMemory(ctx context.Context, dir string) (err error) {
	const parts = 10
	programs, err := admitd.Build(ctx, o.root, dir)
	if err != nil {
		return err
	}
	m := new(mock)
	server := httptest.NewServer(m)
	defer server.Close()
	p := admitd.NewProxy(programs, server.URL, admitd.Commit(ctx, o.root))
	defer func() { err = errors.Join(err, p.Stop()) }()
	if err := start(ctx, p, dir, "admit"); err != nil {
		return err
	}
	for part := range time.Duration(parts) {
		op := newChat(p.URL(), part%2 == 1, shortWords)
		_, err := m.checked(ctx, load.Open{Rate: o.rate, Callers: callers, For: o.sustain / parts}, op)
		peak, errPeak := machine.PeakResident(p.Processes())
		if err := errors.Join(err, errPeak, op.Close()); err != nil {
			return err
		}
		fmt.Printf("after %v and %d calls: peak RSS %s\n", (part+1)*o.sustain/parts, m.calls.Load(), megabytes(peak))
	}
	return nil
}
