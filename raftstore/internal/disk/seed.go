package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// CheckEmpty returns an error unless dir is missing or empty. It creates no files.
func CheckEmpty(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, lockFile)); err == nil {
		lock, err := LockDir(dir)
		if err != nil {
			return err
		}
		defer lock.Close()
	}
	return checkNoData(dir)
}

func checkNoData(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the data directory: %w", err)
	}
	for _, e := range entries {
		if e.Name() != lockFile && e.Name() != "lost+found" { // the root of a volume has one
			return fmt.Errorf("the data directory %s is not empty (it contains %s); move it aside or choose another", dir, e.Name())
		}
	}
	return nil
}

// Seed fills an empty directory with a cluster of one voter, whose log starts after a snapshot at index. The
// identity is written last, so a node never starts from the data of an interrupted Seed.
func Seed(dir string, id Identity, index uint64, snapshot func(io.Writer) error) error {
	lock, err := LockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := checkNoData(dir); err != nil {
		return err
	}
	err = seedRaft(dir, id.NodeID, index, snapshot)
	if err == nil {
		err = WriteIdentity(dir, id)
	}
	if err != nil {
		for _, name := range []string{IdentityFile, LogEndFile, WALDir, SnapshotsDir} {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}

func seedRaft(dir, nodeID string, index uint64, snapshot func(io.Writer) error) (err error) {
	const term = 1
	end, err := OpenLogEnd(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end.Close()) }()
	log, snaps, err := OpenLogAndSnapshots(dir, end, nil, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if err := log.SetUint64(currentTerm, term); err != nil {
		return fmt.Errorf("store a term: %w", err)
	}
	// The address is a placeholder. If the node starts with a peer port, it records the real one once it leads.
	addr, transport := raft.NewInmemTransport(raft.ServerAddress(nodeID))
	voters := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(nodeID), Address: addr}}}
	sink, err := snaps.Create(raft.SnapshotVersionMax, index, term, voters, index, transport)
	if err != nil {
		return fmt.Errorf("create a snapshot: %w", err)
	}
	if err := snapshot(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
