package sidecar

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	journalName = "permits.jsonl"
	// maxJournalLine is above the size of any valid record.
	maxJournalLine = 64 << 10
	// journalSlack is how many records the file may have beyond two per permit before it is compacted.
	journalSlack = 10_000
	// journalRetry is the interval between attempts to repair a journal after a write error.
	journalRetry = time.Second
)

// record is one line of the journal. The last record for a permit token wins.
type record struct {
	Token   string        `json:"token"`
	Deleted bool          `json:"deleted,omitzero"`
	TTL     time.Duration `json:"ttl,omitzero"`
	Born    time.Time     `json:"born,omitzero"`
	PID     int           `json:"pid,omitzero"`
	// Recovered is the time of the first sidecar restart since the worker last used the permit.
	Recovered     time.Time `json:"recovered,omitzero"`
	UntilReleased bool      `json:"until_released,omitzero"`
	KeepLock      bool      `json:"keep_lock,omitzero"`
	KeepKey       bool      `json:"keep_key,omitzero"`
	// Release is an encoded ReleaseRequest to deliver. Its record is also Deleted, because the permit is
	// not renewed any more.
	Release []byte `json:"release,omitzero"`
}

// journal stores the permits that the next sidecar process must renew or release. It is
// never synced: a machine crash also ends the workers. The table's lock guards it, and a
// nil journal stores nothing.
type journal struct {
	log     *slog.Logger
	dirName string
	// dir holds the flock that keeps other sidecars out. It is nil until openDir succeeds.
	dir *os.File
	// file and buf are nil until the first compaction succeeds.
	file *os.File
	buf  *bufio.Writer
	live map[string]record
	// lines counts the records in the file and in buf.
	lines int
	// failing means that the file may lack records of live, from an error until repair succeeds.
	failing bool
}

func newJournal(dir string, log *slog.Logger) *journal {
	return &journal{log: log, dirName: dir, live: make(map[string]record)}
}

// openJournal loads the journal in dir. It waits for a previous sidecar to shut down. A write error is returned
// only if there is nothing to recover. Otherwise a full disk would keep the sidecar from renewing the permits of
// running jobs.
func openJournal(dir string, wait time.Duration, log *slog.Logger) (*journal, error) {
	j := newJournal(dir, log)
	err := j.openDir(wait)
	if err != nil {
		return nil, err
	}
	err = j.load()
	if err != nil {
		return nil, errors.Join(err, j.dir.Close())
	}
	err = j.compact()
	if err != nil && len(j.live) == 0 {
		return nil, errors.Join(err, j.dir.Close())
	}
	if err != nil {
		j.noteFailure(err)
	}
	return j, nil
}

func (j *journal) path() string { return filepath.Join(j.dirName, journalName) }

// openDir creates and locks the journal's directory.
func (j *journal) openDir(wait time.Duration) error {
	if err := os.MkdirAll(j.dirName, 0o700); err != nil {
		return err
	}
	dir, err := os.Open(j.dirName)
	if err != nil {
		return err
	}
	err = lockDir(dir, wait)
	if err != nil {
		return errors.Join(err, dir.Close())
	}
	_ = j.dir.Close() // replaced, or nil
	j.dir = dir
	return nil
}

func lockDir(dir *os.File, wait time.Duration) error {
	for deadline := time.Now().Add(wait); ; time.Sleep(10 * time.Millisecond) {
		err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return os.NewSyscallError("flock", err)
		}
		if !time.Now().Before(deadline) {
			return fmt.Errorf("%s is in use; give each sidecar its own directory", dir.Name())
		}
	}
}

// load reads line by line, so that a damaged file of any size takes no more memory than its permits.
func (j *journal) load() error {
	f, err := os.Open(j.path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	skipped := 0
	for lines := bufio.NewReaderSize(f, maxJournalLine); err == nil; {
		var line []byte
		line, err = lines.ReadSlice('\n')
		if len(line) > 0 && !j.replay(line) {
			skipped++
		}
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = lines.ReadSlice('\n')
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if skipped > 0 {
		j.log.Warn("skipping an incomplete record", "file", j.path(), "count", skipped)
	}
	return nil
}

// replay applies one line, and reports whether it was a complete record.
func (j *journal) replay(line []byte) bool {
	var r record
	switch err := json.Unmarshal(line, &r); {
	case err == nil && len(r.Release) > 0:
		j.live[r.Token] = r
	case err == nil && r.Deleted:
		delete(j.live, r.Token)
	case err == nil && r.Token != "" && r.TTL > 0:
		j.live[r.Token] = r
	default:
		return false
	}
	return true
}

// compact atomically replaces the file with one that has only the live records. It does not use atomicfile, which
// would flush to disk under the table's lock and close the file that the journal goes on appending to.
func (j *journal) compact() error {
	temp := j.path() + ".tmp"
	_ = os.Remove(temp) // left by a crash; O_EXCL reports a failure
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	buf := bufio.NewWriter(f)
	for _, r := range j.live {
		if json.NewEncoder(buf).Encode(r) != nil && buf.Flush() != nil {
			break // the Flush below reports the error again
		}
	}
	err = buf.Flush()
	if err == nil {
		err = os.Rename(temp, j.path())
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(temp)) // a partial copy would keep the disk full
	}
	_ = j.file.Close() // replaced, or nil
	j.file, j.buf, j.lines, j.failing = f, buf, len(j.live), false
	return nil
}

// put stores a record. Unless writes are failing, it survives SIGKILL once put returns.
func (j *journal) put(r record) {
	if j == nil {
		return
	}
	j.live[r.Token] = r
	j.append(r)
	j.flush()
}

// putRelease replaces a permit's record with its release, at the next flush.
func (j *journal) putRelease(release *admitv1.ReleaseRequest) {
	if j == nil {
		return
	}
	r := record{Token: release.GetToken(), Deleted: true}
	r.Release, _ = release.MarshalVT() // it was decoded, so it can be encoded
	j.live[r.Token] = r
	j.append(r)
}

// delete removes a record at the next flush. Recovering an ended permit, or repeating a release, is harmless.
func (j *journal) delete(token string) {
	if j == nil {
		return
	}
	if _, ok := j.live[token]; ok {
		delete(j.live, token)
		j.append(record{Token: token, Deleted: true})
	}
}

func (j *journal) append(r record) {
	if !j.failing {
		j.lines++
		_ = json.NewEncoder(j.buf).Encode(r) // Flush reports write errors
	}
}

// flush writes buffered records. An error stops no work: repair saves the records later.
func (j *journal) flush() {
	if j == nil || j.failing {
		return
	}
	write := j.buf.Flush
	if j.lines > 2*len(j.live)+journalSlack {
		write = j.compact
	}
	err := write()
	if err != nil {
		j.noteFailure(err)
	}
}

// noteFailure logs a write error and stops appending. The file keeps its existing records until repair rewrites it.
func (j *journal) noteFailure(err error) {
	j.failing = true
	j.log.Error("cannot save permits; they may expire if the sidecar restarts", "error", err)
}

// repair tries to rewrite a journal that is failing, or whose directory is gone, with all live records.
func (j *journal) repair() {
	if j == nil {
		return
	}
	holdsDir := j.holdsDir()
	if !holdsDir && !j.failing { // writes to a removed file still succeed
		j.noteFailure(fmt.Errorf("%s was removed", j.dirName))
	}
	if !j.failing {
		return
	}
	var err error
	if !holdsDir {
		err = j.openDir(0)
	}
	if err == nil {
		err = j.compact()
	}
	if err == nil {
		j.log.Info("saving permits again", "permits", len(j.live), "file", j.path())
	}
}

// holdsDir reports whether the journal has locked the directory that is now at its path. An operator who frees a
// disk may have removed it.
func (j *journal) holdsDir() bool {
	held, heldErr := j.dir.Stat()
	current, err := os.Stat(j.dirName)
	return heldErr == nil && err == nil && os.SameFile(held, current)
}

func (j *journal) close() error {
	if j == nil {
		return nil
	}
	j.flush()
	if len(j.live) > 0 {
		j.repair()
	}
	var err error
	for _, f := range []*os.File{j.file, j.dir} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}
