package apitest

import (
	"errors"
	"io"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server"
)

// backup reads a whole backup and returns its last response.
func (h *harness) backup(t *testing.T, stale bool) (last *admitv1.BackupResponse, err error) {
	stream, err := h.Cluster.Backup(Soon(t), &admitv1.BackupRequest{Stale: stale})
	for err == nil {
		var resp *admitv1.BackupResponse
		if resp, err = stream.Recv(); err == nil {
			last = resp
		}
	}
	if errors.Is(err, io.EOF) {
		return last, nil
	}
	return nil, err
}

func TestBackupNeedsALeaderUnlessStale(t *testing.T) {
	h, store := startWithPolicy(t)
	store.mu.Lock()
	store.ready = false
	store.mu.Unlock()
	if _, err := h.backup(t, false); status.Code(err) != codes.Unavailable {
		t.Errorf("without a leader: %v", err)
	}
	last, err := h.backup(t, true)
	if err != nil || last.GetSummary().GetLogIndex() == 0 || last.GetRows() == 0 || last.GetRows() != last.GetTotalRows() {
		t.Errorf("stale: %v, %v", last, err)
	}
}

func TestBackupOfANodeWithoutStateIsRefused(t *testing.T) {
	if _, err := start(t, NewStore()).backup(t, true); status.Code(err) != codes.Unavailable {
		t.Errorf("got %v, want UNAVAILABLE", err)
	}
}

func TestBackupNeedsCredentials(t *testing.T) {
	h := startWith(t, NewStore(), server.Options{Guard: fakeGuard("secret")}, insecure.NewCredentials())
	if _, err := h.backup(t, true); status.Code(err) != codes.Unauthenticated {
		t.Errorf("got %v, want UNAUTHENTICATED", err)
	}
}

// slowImages holds each caller of Image until resume is closed.
type slowImages struct {
	*Store
	entered, resume chan struct{}
}

func (s slowImages) Image() *admission.Image {
	s.entered <- struct{}{}
	<-s.resume
	return s.Store.Image()
}

func TestConcurrentBackupsAreLimited(t *testing.T) {
	_, fake := startWithPolicy(t)
	store := slowImages{fake, make(chan struct{}, MaxBackups+2), make(chan struct{})}
	h := start(t, store)
	var running sync.WaitGroup
	succeed := func() {
		if _, err := h.backup(t, false); err != nil {
			t.Error(err)
		}
	}
	for range MaxBackups {
		running.Go(succeed)
		<-store.entered
	}
	if _, err := h.backup(t, false); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("got %v, want RESOURCE_EXHAUSTED", err)
	}
	close(store.resume)
	running.Wait()
	succeed()
}
