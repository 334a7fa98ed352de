package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// books is the directory in which a worker records its runs. See ../README.md.
type books struct {
	dir  string
	file *os.File
}

func openBooks(dir string) books {
	file, err := os.OpenFile(filepath.Join(dir, "books"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	return books{dir, file}
}

// work runs jobs together, and returns those that stopped because ctx ended.
func (b books) work(ctx context.Context, keys ...string) (stopped []string) {
	for _, key := range keys {
		fmt.Fprintln(b.file, "start", key)
	}
	ended := func(key string) bool {
		_, err := os.Stat(filepath.Join(b.dir, key))
		switch {
		case err == nil:
			fmt.Fprintln(b.file, "done", key)
		case ctx.Err() != nil && filepath.Ext(key) == ".throws":
			fmt.Fprintln(b.file, "stop", key)
			stopped = append(stopped, key)
		default:
			return false
		}
		return true
	}
	for {
		keys = slices.DeleteFunc(keys, ended)
		if len(keys) == 0 {
			return stopped
		}
		time.Sleep(500 * time.Millisecond)
	}
}
