package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/admitd/admit/client"
)

// runWorker is the worker that keeps books in a directory. See ../README.md.
func runWorker(c *client.Client, pool, dir string) {
	books, err := os.OpenFile(filepath.Join(dir, "books"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	w := client.Worker{Client: c, Pool: pool, Concurrency: 32, DrainTimeout: time.Second, Log: slog.Default()}
	w.Handler = func(ctx context.Context, job *client.Claim) error {
		fmt.Fprintln(books, "start", job.Key)
		style := filepath.Ext(job.Key)
		for !exists(filepath.Join(dir, job.Key)) {
			time.Sleep(100 * time.Millisecond)
			if style != ".ignores" && ctx.Err() != nil && style != ".finishes" {
				fmt.Fprintln(books, "stop", job.Key)
				if style == ".throws" {
					return ctx.Err()
				}
				return nil
			}
		}
		if style == ".finishes" {
			job.SetDone()
		}
		fmt.Fprintln(books, "done", job.Key)
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	err = w.Run(ctx)
	if err != nil {
		log.Fatal(err)
	}
	time.Sleep(time.Hour) // an exit would kill abandoned handlers, and leave their runs open in the books
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
