package disk

import (
	"errors"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// fullDisk has no room for another segment.
type fullDisk struct{ types.SegmentFiler }

func (fullDisk) Create(types.SegmentInfo) (types.SegmentWriter, error) { return nil, syscall.ENOSPC }

func TestAFullDiskIsNamed(t *testing.T) {
	const size = 64 << 10
	dir := t.TempDir()
	segments := &walSegments{SegmentFiler: segment.NewFiler(dir, walfs.New()), dir: dir}
	w, err := wal.Open(dir, wal.WithCodec(logCodec{}), wal.WithSegmentFiler(segments), wal.WithSegmentSize(size),
		wal.WithLogger(hclog.NewNullLogger()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	segments.SegmentFiler = fullDisk{segments.SegmentFiler}
	log := &WALLog{w, segments}
	for i := uint64(1); err == nil && i < 5; i++ {
		err = log.StoreLogs([]*raft.Log{{Index: i, Term: 1, Data: make([]byte, size/2)}})
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v", err)
	}
}
