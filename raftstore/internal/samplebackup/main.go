// Command samplebackup writes a backup with 90 days of usage by 1,000 tenants, to look at in the web UI.
//
//	go run ./raftstore/internal/samplebackup FILE
package main

import (
	"bytes"
	"context"
	"log"
	"os"
	"time"

	"github.com/admitd/admit/internal/dev/sample"
	"github.com/admitd/admit/raftstore"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: samplebackup FILE")
	}
	var data bytes.Buffer
	if err := raftstore.WriteBackup(context.Background(), &data, sample.Usage(90, 1000, time.Now(), "").Snapshot(), func() {}); err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile(os.Args[1], data.Bytes(), 0o600); err != nil {
		log.Fatal(err)
	}
}
