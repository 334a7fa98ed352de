package sidecar

import (
	"bytes"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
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

// blockJournal makes each rewrite of the journal in dir fail, as on a full disk. File modes would not stop root.
func blockJournal(t *testing.T, dir string) (unblock func()) {
	t.Helper()
	temp := filepath.Join(dir, journalName+".tmp")
	err := os.MkdirAll(filepath.Join(temp, "child"), 0o700)
	if err != nil {
		t.Fatal(err)
	}
	return func() { _ = os.RemoveAll(temp) }
}

func TestAJournalThatCannotBeWrittenIsRecovered(t *testing.T) {
	for _, explicit := range []bool{false, true} {
		socket := filepath.Join(t.TempDir(), "sock")
		dir := socket + ".state"
		j := testJournal(t, dir)
		j.put(record{Token: "p1", TTL: time.Minute, Born: time.Now()})
		j.putRelease(&admitv1.ReleaseRequest{Token: "p2", Outcome: outcomeDone})
		_ = j.close()
		unblock := blockJournal(t, dir)
		p := &Process{cfg: Config{Listen: "unix:" + socket, Options: Options{RecoveryTimeout: time.Hour}}, log: j.log}
		if explicit {
			p.cfg.StateDir = dir
		}
		onAMachine(t, p.cfg.Options, func(t *testing.T, m *machine) {
			err := p.openState()
			if err != nil || p.journal == nil {
				t.Fatalf("with state_dir %q, the journal is %v: %v", p.cfg.StateDir, p.journal, err)
			}
			m.node.grant("")
			m.node.grant("")
			m.server.table.restore(p.journal)
			goes(10 * m.node.ttl)
			wantLive(t, m, "p1")
			wantEnded(t, m, "p2", outcomeDone)
			unblock()
			m.worker().acquire(t, work)
		})
		_ = p.journal.close()
		j = testJournal(t, dir)
		if got := slices.Sorted(maps.Keys(j.live)); !slices.Equal(got, []string{"p1", "p3"}) {
			t.Errorf("once it can be written, the journal has %v, want p1 and p3", got)
		}
		_ = j.close()
	}
}

func TestAJournalThatIsNeverWrittenStaysWhole(t *testing.T) {
	dir := copyFrozenJournal(t, "permits-0.4.0.jsonl")
	before, _ := os.ReadFile(filepath.Join(dir, journalName))
	blockJournal(t, dir)
	j := testJournal(t, dir)
	j.put(record{Token: "new", TTL: time.Minute})
	err := j.close()
	after, _ := os.ReadFile(j.path())
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("close returned %v, and left %q", err, after)
	}
}

func TestAnUnwritableStateDirWithoutPermitsIsAnError(t *testing.T) {
	dir := t.TempDir()
	blockJournal(t, dir)
	p := &Process{cfg: Config{StateDir: dir, Options: Options{RecoveryTimeout: time.Hour}}, log: slog.New(slog.DiscardHandler)}
	err := p.openState()
	if err == nil || !strings.HasPrefix(err.Error(), "state_dir: ") {
		t.Errorf("got %v, want an error that names state_dir", err)
	}
}

func TestAFailingJournalIsReportedAndRepaired(t *testing.T) {
	for _, fromTheStart := range []bool{false, true} {
		socket := filepath.Join(t.TempDir(), "sock")
		dir := socket + ".state"
		blockDir := func() {
			err := errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600))
			if err != nil {
				t.Fatal(err)
			}
		}
		p := &Process{cfg: Config{Listen: "unix:" + socket, Options: Options{RecoveryTimeout: time.Hour}}, log: slog.New(slog.DiscardHandler)}
		if fromTheStart {
			blockDir()
		}
		err := p.openState()
		if err != nil || p.journal == nil {
			t.Fatalf("the journal is %v: %v", p.journal, err)
		}
		onAMachine(t, p.cfg.Options, func(t *testing.T, m *machine) {
			wantGauge := func(want string) {
				t.Helper()
				const name = "admit_sidecar_save_failed"
				text, err := testutil.CollectAndFormat(m.reg, expfmt.TypeTextPlain, name)
				if err != nil || !strings.HasSuffix(string(text), name+" "+want+"\n") {
					t.Errorf("got %s, %v; want %s", text, err, want)
				}
			}
			m.server.table.restore(p.journal)
			if !fromTheStart {
				wantGauge("0")
				blockDir()
				_ = p.journal.file.Close() // so that the next write fails
			}
			token := m.worker().acquire(t, work)
			goes(2 * journalRetry)
			wantGauge("1")
			_ = os.Remove(dir)
			goes(2 * journalRetry)
			wantGauge("0")
			saved := newJournal(dir, p.log)
			err := saved.load()
			if err != nil || len(saved.live) != 1 || saved.live[token].TTL == 0 {
				t.Errorf("saved %v, %v; want %s", saved.live, err, token)
			}
		})
		_ = p.journal.close()
	}
}
