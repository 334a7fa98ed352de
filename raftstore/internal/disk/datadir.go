package disk

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/admitd/admit/internal/atomicfile"
	"github.com/admitd/admit/raftstore/internal/format"
)

// A data directory holds
//
//	lock        locked by the process that uses it
//	node.json   the node's identity and membership state
//	log-end     a lower bound for the log's last index
//	digest      the digest of the last applied results
//	superseded  present once the node has met a cluster recovered from its own
//	wal/        the log
//	snapshots/  the snapshots
//	level-N.backup  the state just before it was raised from feature level N
//
// A recovery adds its own directories; see Replace.
const (
	lockFile     = "lock"
	IdentityFile = "node.json"
	LogEndFile   = "log-end"
	DigestFile   = "digest"
	WALDir       = "wal"
	SnapshotsDir = "snapshots"
	TmpSuffix    = ".tmp"

	// DataVersion is the lowest version of a directory. The version follows the feature level,
	// so that a binary that is too old refuses the directory before reading the log.
	DataVersion = 1
)

// ErrInUse reports that another process is using the data directory.
var ErrInUse = errors.New("the data directory is in use by another process")

// LockDir creates dir if necessary, makes it private, and locks it against other processes until
// the returned file is closed.
func LockDir(dir string) (*os.File, error) {
	if err := makeDir(dir); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, fmt.Errorf("open the data directory's lock: %w", err)
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		if err := restrictDataDir(dir); err != nil {
			return nil, errors.Join(fmt.Errorf("make the data directory private: %w", err), f.Close())
		}
		return f, nil
	}
	f.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("%w: %s", ErrInUse, dir)
	}
	return nil, fmt.Errorf("lock the data directory %s: %w", dir, err)
}

// Identity is the content of IdentityFile.
type Identity struct {
	Version int    `json:"version"`
	NodeID  string `json:"node_id"`
	// ClusterID is "" until the node belongs to a cluster.
	ClusterID string `json:"cluster_id"`
	Standing  string `json:"standing"`
}

// The membership states of a node.
const (
	// Seeking means that the node has no cluster.
	Seeking = "seeking"
	// Founding means that it is about to bootstrap a cluster, and may have asked others to join.
	Founding = "founding"
	// Joining means that it belongs to a cluster, but its log is still empty.
	Joining = "joining"
	// Member means that it has a log. Its identity is invalid without that log.
	Member = "member"
)

// NewNodeID generates a node ID. An ID is never reused for other data: a node that returned with
// its old ID and an empty log could elect a leader that lacks entries it had acknowledged. In a
// cluster, the ID starts with the name in the node's certificate.
func NewNodeID(name string) string {
	if name == "" {
		return RandomHex(8)
	}
	return name + "-" + RandomHex(6)
}

func RandomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b)
	return hex.EncodeToString(b)
}

// ReadIdentity reads dir's identity file. The error wraps fs.ErrNotExist if there is none.
func ReadIdentity(dir string) (Identity, error) {
	path := filepath.Join(dir, IdentityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, fmt.Errorf("read the node's identity: %w", err)
	}
	var id Identity
	if err := json.Unmarshal(b, &id); err != nil || id.NodeID == "" {
		return Identity{}, fmt.Errorf("%w: %s has no node ID", format.ErrCorrupt, path)
	}
	if err := format.CheckLevel(uint32(id.Version)); err != nil {
		return Identity{}, fmt.Errorf("%s: %w", path, err)
	}
	strict := json.NewDecoder(strings.NewReader(string(b)))
	strict.DisallowUnknownFields()
	if err := strict.Decode(&id); err != nil {
		return Identity{}, fmt.Errorf("%w: %s: %w; run a newer admitd", format.ErrUnknownFormat, path, err)
	}
	switch id.Standing {
	case Seeking, Founding, Joining, Member:
		return id, nil
	}
	return Identity{}, fmt.Errorf("%w: %s has unknown node status %q", format.ErrUnknownFormat, path, id.Standing)
}

func WriteIdentity(dir string, id Identity) error {
	b, err := json.Marshal(id)
	if err != nil {
		return fmt.Errorf("encode the node's identity: %w", err)
	}
	if err := replaceFile(dir, IdentityFile, append(b, '\n')); err != nil {
		return fmt.Errorf("write the node's identity: %w", err)
	}
	return nil
}

// replaceFile replaces a file atomically and durably.
func replaceFile(dir, name string, b []byte) error {
	path := filepath.Join(dir, name)
	atomicfile.RemoveLeftovers(path)
	return atomicfile.Write(path, func(f *os.File) error {
		_, err := f.Write(b)
		return err
	})
}

// makeDir creates dir and its missing parents, durably.
func makeDir(dir string) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) && parent != dir {
		if err := makeDir(parent); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	return syncDir(parent)
}

// syncDir flushes the names in a directory.
func syncDir(dir string) error { return syncFile(dir) }

func syncFile(path string) error {
	f, err := os.Open(path)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("sync %s: %w", path, err)
	}
	return nil
}

// sweepSnapshots removes unfinished snapshots. The Raft library leaves them behind after a crash
// or a failed write, so a disk that filled up during a snapshot would stay full.
func sweepSnapshots(dir string) error {
	list, err := os.ReadDir(filepath.Join(dir, SnapshotsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for unfinished snapshots: %w", err)
	}
	for _, entry := range list {
		if !strings.HasSuffix(entry.Name(), TmpSuffix) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, SnapshotsDir, entry.Name())); err != nil {
			return fmt.Errorf("remove an unfinished snapshot: %w", err)
		}
	}
	return nil
}

// SweepUnfounded removes the remains of an interrupted bootstrap, which raft can neither use nor
// repeat. It fails if there are later log entries or snapshots: those are real data.
func SweepUnfounded(dir string, end *LogEnd) error {
	snaps, err := filepath.Glob(filepath.Join(dir, SnapshotsDir, "*", "*"))
	if err != nil {
		return fmt.Errorf("look for snapshots: %w", err)
	}
	last := end.Index
	path := filepath.Join(dir, WALDir)
	if _, err := os.Stat(path); err == nil && last <= 1 {
		if last, err = LastIndex(path); err != nil {
			return err
		}
	}
	if last > 1 || len(snaps) > 0 {
		return fmt.Errorf("%w: %s contains data but no %s", format.ErrCorrupt, dir, IdentityFile)
	}
	if err := os.RemoveAll(path); err != nil {
		return fmt.Errorf("remove an unfinished log: %w", err)
	}
	return end.Set(0)
}
