package server

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/saturation"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

const (
	// maxBackups limits concurrent backups: each keeps the rows of its image in memory.
	maxBackups     = 2
	maxBackupChunk = 256 << 10
)

func (s *clusterService) Backup(in *admitv1.BackupRequest, stream admitv1.ClusterService_BackupServer) error {
	defer s.backups.Add(-1)
	if s.backups.Add(1) > maxBackups {
		s.reads.router.limits.Reached(saturation.Backups)
		return &raftstore.OverloadedError{Queue: "backup", RetryAfter: retryLater}
	}
	ctx := stream.Context()
	image, _, err := s.reads.image(ctx, in.GetStale())
	if err != nil {
		return err
	}
	if image.Header().Index == 0 {
		return raftstore.ErrNoQuorum // an empty backup could replace a good one
	}
	w := &backupWriter{stream: stream, sum: sha256.New(), totalRows: image.Len()}
	if err := raftstore.WriteBackup(ctx, w, image, func() { w.rows++ }); err != nil {
		return err
	}
	s.log.InfoContext(ctx, "sent a backup", "caller", identityOf(ctx).Name, "log_index", image.Header().Index, "size_bytes", w.size)
	return w.finish(image.Header())
}

// backupWriter sends a backup file in chunks.
type backupWriter struct {
	stream                admitv1.ClusterService_BackupServer
	sum                   hash.Hash
	size, rows, totalRows int64
}

func (w *backupWriter) Write(p []byte) (n int, err error) {
	for chunk := range slices.Chunk(p, maxBackupChunk) {
		// gRPC may keep a message after Send returns, and the caller reuses p.
		if err := w.stream.Send(&admitv1.BackupResponse{Data: bytes.Clone(chunk), Rows: w.rows, TotalRows: w.totalRows}); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	w.size += int64(n)
	return w.sum.Write(p)
}

func (w *backupWriter) finish(h admission.Header) error {
	return w.stream.Send(&admitv1.BackupResponse{Rows: w.rows, TotalRows: w.totalRows, Summary: &admitv1.BackupSummary{
		LogIndex: h.Index, LogTime: timestamppb.New(time.Unix(0, int64(h.W))), FeatureLevel: uint32(h.FeatureLevel),
		SizeBytes: w.size, Sha256: hex.EncodeToString(w.sum.Sum(nil)),
	}})
}
