package raftstore

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

func commandAt(index uint64) *raft.Log { return &raft.Log{Index: index, Type: raft.LogCommand} }

// hungOverlap returns a log on a disk whose appends hang until goOn, and then end with err.
func hungOverlap(needsOthers bool, err error) (o *overlap, goOn func()) {
	hang := make(chan struct{})
	disk, _ := newFailStop(&shakyDisk{InmemStore: raft.NewInmemStore(), hang: hang, err: err})
	return &overlap{failStop: disk, needsOthers: func() bool { return needsOthers }}, func() { close(hang) }
}

// waitsFor says whether do returns only after goOn, and what.
func waitsFor(goOn func(), do func() error) (bool, error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	synctest.Wait()
	waited := len(done) == 0
	goOn()
	return waited, <-done
}

func TestOnlyALeadersCommandsAreSentBeforeTheyAreFlushed(t *testing.T) {
	for name, test := range map[string]struct {
		needsOthers, waits bool
		kind               raft.LogType
	}{
		"a leader's command":            {true, false, raft.LogCommand},
		"a change of members":           {true, true, raft.LogConfiguration},
		"a follower, or the only voter": {false, true, raft.LogCommand},
	} {
		synctest.Test(t, func(t *testing.T) {
			o, goOn := hungOverlap(test.needsOthers, nil)
			waited, err := waitsFor(goOn, func() error { return o.StoreLog(&raft.Log{Index: 1, Type: test.kind}) })
			if waited != test.waits || err != nil {
				t.Errorf("%s: waited %t, %v", name, waited, err)
			}
		})
	}
}

// eagerFollower has whatever it is sent at once.
type eagerFollower struct{ peerTransport }

func (eagerFollower) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	return nil
}

func TestWhatDependsOnAFlushWaitsForItAndFailsWithIt(t *testing.T) {
	replicate := func(entries ...*raft.Log) func(*overlap) error {
		return func(o *overlap) error {
			return overlapTransport{eagerFollower{}, o}.AppendEntries("", "", &raft.AppendEntriesRequest{Entries: entries}, nil)
		}
	}
	for name, test := range map[string]struct {
		depends bool
		do      func(*overlap) error
	}{
		"a follower's answer":  {true, replicate(commandAt(6), commandAt(7))},
		"one of older entries": {false, replicate(commandAt(6))},
		"a heartbeat":          {false, replicate()},
		"a new term":           {true, func(o *overlap) error { return o.SetUint64(currentTerm, 2) }},
		"a vote":               {true, func(o *overlap) error { return o.Set([]byte("vote"), nil) }},
		"the next entry":       {true, func(o *overlap) error { return o.StoreLog(commandAt(8)) }},
		"reading it":           {true, func(o *overlap) error { return o.GetLog(7, new(raft.Log)) }},
		"cutting it off":       {true, func(o *overlap) error { return o.DeleteRange(7, 7) }},
		"the end of the log":   {true, func(o *overlap) error { _, err := o.LastIndex(); return err }},
	} {
		for _, flush := range []error{nil, errors.New("input/output error")} {
			synctest.Test(t, func(t *testing.T) {
				o, goOn := hungOverlap(true, flush)
				if err := o.StoreLog(commandAt(7)); err != nil {
					t.Fatal(err)
				}
				waited, err := waitsFor(goOn, func() error { return test.do(o) })
				if waited != test.depends || test.depends && !errors.Is(err, flush) {
					t.Errorf("%s, after a flush that ends with %v: waited %t, %v", name, flush, waited, err)
				}
			})
		}
	}
}

func TestOnlyALeaderOfSeveralVotersNeedsOthers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	if leader, follower := c.leader().needsOthers(), c.follower().needsOthers(); !leader || follower {
		t.Errorf("the leader: %t, a follower: %t", leader, follower)
	}
	if startCluster(t, 1).leader().needsOthers() {
		t.Error("the only voter needs others")
	}
}

// Its followers may have the entry, so that the leader can tell neither yes nor no.
func TestALeaderWhoseFlushFailsGrantsNothing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader()
	leader.applyPolicy(testPolicy())
	if err := leader.end.f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Do(t.Context(), Request{Op: acquireOp("acme")}); !errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("the caller is told %v", err)
	}
	leader.waitFailed()
	leader.Close()
	c.leader().mustAcquire("acme")
	c.agree()
}
