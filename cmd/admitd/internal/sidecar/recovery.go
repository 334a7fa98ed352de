package sidecar

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// openState opens the journal. A default directory that is unusable, as on a read-only
// file system, does not prevent the sidecar from starting: its journal is failing until it can be repaired.
func (p *Process) openState() (err error) {
	if p.cfg.RecoveryTimeout == 0 {
		return nil
	}
	dir, err := p.cfg.stateDir()
	if dir != "" {
		p.journal, err = openJournal(dir, p.cfg.ShutdownTimeout, p.log)
	}
	if err != nil && p.cfg.StateDir != "" {
		return fmt.Errorf("state_dir: %w", err)
	}
	if err != nil {
		p.log.Warn("permits will not be recovered after a restart; set state_dir to a writable directory", "error", err)
		p.journal = newJournal(dir, p.log)
		p.journal.failing = true
	}
	return nil
}

// stateDir returns the journal's directory. A random port has no default, because its
// workers could not find the next sidecar.
func (cfg Config) stateDir() (string, error) {
	if cfg.StateDir != "" {
		return cfg.StateDir, nil
	}
	if path, ok := socketPath(cfg.Listen); ok {
		return path + ".state", nil
	}
	host, port, err := net.SplitHostPort(cfg.Listen)
	if err != nil || port == "0" {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(cache, "admit", "sidecar-"+host+"-"+port), nil
}

// restore resumes renewing or releasing the permits in j, and saves later ones there. It returns how
// many it found. It ignores MaxPermits, so that running jobs keep their locks if the limit was
// lowered.
func (t *table) restore(j *journal) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.journal = j
	now := time.Now()
	for _, r := range j.live {
		h := t.hold(r.Token, &worker{holds: make(map[*hold]struct{}), pid: r.PID})
		if len(r.Release) > 0 {
			t.restoreRelease(h, r.Release)
			continue
		}
		t.changeRenewal(h, restored)
		h.ttl, h.born, h.until, h.recoveredAt = r.TTL, r.Born, now.Add(r.TTL), r.Recovered
		h.terms = renewalTerms{untilReleased: r.UntilReleased, keepLock: r.KeepLock, keepKey: r.KeepKey}
		if h.recoveredAt.IsZero() {
			h.recoveredAt = now
			t.save(h)
		}
		t.renewals.Set(h, now)
	}
	return len(j.live)
}

func (t *table) restoreRelease(h *hold, encoded []byte) {
	release := &admitv1.ReleaseRequest{}
	err := proto.Unmarshal(encoded, release)
	if err != nil {
		t.journal.log.Warn("skipping a damaged release", "file", t.journal.path(), "error", err)
		t.drop(h)
		return
	}
	t.changeRenewal(h, workEnded)
	t.changeDelivery(h, releaseArrived, release)
	t.ends.Set(h, time.Now())
}

// save journals a hold, unless its worker has disconnected or released it.
func (t *table) save(h *hold) {
	if h.delivery == inUse && h.renewal != finished {
		t.journal.put(record{
			Token: h.token, TTL: h.ttl, Born: h.born, PID: h.worker.pid, Recovered: h.recoveredAt,
			UntilReleased: h.terms.untilReleased, KeepLock: h.terms.keepLock, KeepKey: h.terms.keepKey,
		})
	}
}

// saveFailing reports whether a restart could lose permits because the journal cannot be written.
func (t *table) saveFailing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.journal != nil && t.journal.failing
}

// repairJournal retries a failing journal until the keeper is closed. It does not wait for the next change, because a
// sidecar with long jobs may have none for hours.
func (k *keeper) repairJournal() {
	retry := time.NewTicker(journalRetry)
	defer retry.Stop()
	for {
		select {
		case <-retry.C:
		case <-k.ctx.Done():
			return
		}
		k.table.mu.Lock()
		k.table.journal.repair()
		k.table.mu.Unlock()
	}
}

// abandoned reports whether to stop renewing a hold that was restored from the journal. That is so once its worker
// has exited, or after RecoveryTimeout if the worker's process is unknown.
func (t *table) abandoned(h *hold) bool {
	switch {
	case h.renewal != recovered:
		return false
	case h.worker.pid == 0 && time.Since(h.recoveredAt) >= t.opts.RecoveryTimeout:
		t.journal.log.Warn("no longer renewing a recovered permit: recovery_timeout has passed")
		return true
	}
	return exited(h.worker.pid)
}
