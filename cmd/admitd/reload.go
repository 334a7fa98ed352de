package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// catchSIGHUP keeps SIGHUP from ending the process. The returned function calls reload
// for each signal until ctx ends, including one that arrived during startup.
func catchSIGHUP(ctx context.Context) (handle func(reload func())) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	return func(reload func()) {
		for {
			select {
			case <-signals:
				reload()
			case <-ctx.Done():
				return
			}
		}
	}
}
