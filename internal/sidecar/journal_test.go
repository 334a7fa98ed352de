package sidecar

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestJournalSkipsLongLines(t *testing.T) {
	dir := t.TempDir()
	long := `{"token":"` + strings.Repeat("x", 3*maxJournalLine) + `","ttl":1}`
	text := `{"token":"a","ttl":1}` + "\n" + long + "\n" + `{"token":"b","ttl":1}` + "\n" + long
	if err := os.WriteFile(filepath.Join(dir, journalName), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	j, err := openJournal(dir, 0, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer j.close()
	if len(j.live) != 2 || j.live["a"].TTL != 1 || j.live["b"].TTL != 1 {
		t.Errorf("loaded %d permits, want a and b", len(j.live))
	}
}
