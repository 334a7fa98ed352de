package due

import (
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

func TestAMoveThatCannotBeCheckedNeedsAFlag(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, err := journalDir()
	must(err)
	must(os.MkdirAll(dir, 0o700))
	earlier := make([]byte, headerSize+3*recordSize)
	binary.BigEndian.PutUint64(earlier, uint64(time.Now().UnixNano()))
	must(os.WriteFile(filepath.Join(dir, hashOf("p", "jobs.csv")+"-elsewhere"), earlier, 0o600))

	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	server := grpc.NewServer() // without QueueHealth, like a sidecar
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	c, err := client.Dial(l.Addr().String())
	must(err)
	defer c.Close()
	s := &fileSender{app: &app{App: &cli.App{Timeout: time.Minute}}, client: c, pool: "p"}

	_, err = s.findJournal(t.Context(), "jobs.csv", "next", false, false)
	if err == nil || !strings.Contains(err.Error(), "--resume") {
		t.Errorf("without a flag: got %v", err)
	}
	for _, resume := range []bool{false, true} {
		name, err := s.findJournal(t.Context(), "jobs.csv", "next", !resume, resume)
		must(err)
		if _, records := peekJournal(filepath.Join(dir, name)); (records == 3) != resume {
			t.Errorf("resume %t: the journal has %d records", resume, records)
		}
	}
}
