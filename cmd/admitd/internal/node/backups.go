package node

import (
	"context"
	"io"

	"github.com/admitd/admit/cmd/admitd/internal/node/backup"
	"github.com/admitd/admit/raftstore"
)

// backupSource adapts the store to backup.Source. A backup has the state that this node has
// applied.
type backupSource struct{ *raftstore.Store }

func (s backupSource) WriteBackup(ctx context.Context, w io.Writer) error {
	return raftstore.WriteBackup(ctx, w, s.Image(), func() {})
}

func (n *Node) scheduleBackups(context.Context) error {
	cfg := backup.Config{Dir: n.cfg.BackupDir, Interval: n.cfg.BackupInterval, Keep: n.cfg.BackupKeep}
	scheduler := backup.New(cfg, backupSource{n.store}, n.log)
	n.reg.MustRegister(scheduler)
	ctx, cancel := context.WithCancel(context.Background())
	n.onStop(func(context.Context) { cancel() })
	n.served.Go(func() { scheduler.Run(ctx) })
	return nil
}
