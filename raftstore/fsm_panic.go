package raftstore

import "fmt"

// annotatePanic is deferred while an entry is applied. It adds the entry's index to a
// panic and lets it end the process, because an orderly shutdown would have to unlock a
// half-changed state for readers and backups.
func (f *fsm) annotatePanic(index uint64) {
	if p := recover(); p != nil {
		panic(f.stop(index, fmt.Errorf("panic: %v; if every node fails here, %s", p, discardHint(index))))
	}
}

func discardHint(index uint64) string {
	return fmt.Sprintf("`admitd recover --before-index %d` discards this entry and all later ones (see docs/operate/recovery.md)", index)
}
