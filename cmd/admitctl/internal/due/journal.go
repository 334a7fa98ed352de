package due

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// journalLife is how long a failed run can be resumed. It is under a day, so that a daily script does not resume
	// yesterday's run.
	journalLife = 20 * time.Hour

	headerSize = 8                 // the start time of the first run, in Unix nanoseconds
	recordSize = len(digest{}) + 1 // a job's digest and its status byte
)

// digest is a hash of a job's fields. Like the cluster's digest of a request, it treats `rerun: false` as unset, so adding
// that before resuming a file keeps the journal's records and request IDs valid.
type digest [16]byte

func digestOf(spec *admitv1.EntrySpec) (digest, error) {
	if spec.Rerun != nil && !spec.GetRerun() {
		spec = proto.CloneOf(spec)
		spec.Rerun = nil
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(spec)
	sum := sha256.Sum256(encoded)
	return digest(sum[:]), err
}

// journal is a local file that records which jobs of an input file the cluster has accepted, so that running "due
// schedule -f" again after a failure skips them. It is deleted once every job is accepted.
//
// The API's request IDs (idempotency keys) alone are not enough: they last 10 minutes, do
// not survive an edit of the file, and cannot distinguish a retry from a file that is sent again on purpose.
//
// The zero journal records nothing.
type journal struct {
	file    *os.File
	started time.Time
	earlier map[digest]acceptance
	// err is the first I/O error. It does not stop the run, because the command must also work without a home directory
	// to keep journals in.
	err error
}

// acceptance is the status with which an earlier run's job was accepted. It has a count because a file can contain the
// same job more than once.
type acceptance struct {
	status admitv1.ScheduleResult_Status
	count  int32
}

// journalSource returns a name for an input file that stays the same when the file is edited: its absolute path or, for
// stdin or a pipe, the tenant and key of its first job.
func journalSource(arg string, file *entryFile) (string, error) {
	if info, err := os.Stat(arg); arg != "-" && (err != nil || info.Mode().IsRegular()) {
		return filepath.Abs(arg)
	}
	for first, err := range file.batches(1) {
		if err != nil {
			return "", err
		}
		return first[0].spec.GetTenant() + " " + first[0].spec.GetKey(), nil
	}
	return "", nil
}

// openJournal resumes the named journal. It starts a new one if there is none, if it has expired or is too large, or
// if restart is set.
func openJournal(restart bool, name string) *journal {
	j := &journal{started: time.Now(), earlier: map[digest]acceptance{}}
	j.err = j.open(restart, name)
	return j
}

func journalDir() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "admitctl", "schedule"), err
}

func (j *journal) open(restart bool, name string) error {
	dir, err := journalDir()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	removeExpired(dir)
	if j.file, err = os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return err
	}
	info, err := j.file.Stat()
	if err != nil {
		return err
	}
	// Discard a journal with more records than twice a file's limit on jobs. Twice leaves room for the user to
	// edit each job once between runs, which gives the job a second record.
	records := (info.Size() - headerSize) / int64(recordSize)
	if !restart && info.Size() >= headerSize && records <= 2*int64(entrySchema.JSONRows) {
		r := bufio.NewReader(j.file)
		var nanos int64
		if err := binary.Read(r, binary.BigEndian, &nanos); err != nil {
			return err
		}
		if started := time.Unix(0, nanos); time.Since(started).Abs() < journalLife {
			j.started = started
			record := make([]byte, recordSize)
			for range records {
				if _, err := io.ReadFull(r, record); err != nil {
					return err
				}
				d := digest(record)
				j.earlier[d] = acceptance{admitv1.ScheduleResult_Status(record[recordSize-1]), j.earlier[d].count + 1}
			}
			return j.file.Truncate(headerSize + records*int64(recordSize)) // a crash can leave part of a record
		}
	}
	if err := j.file.Truncate(0); err != nil {
		return err
	}
	_, err = j.file.Write(binary.BigEndian.AppendUint64(nil, uint64(j.started.UnixNano())))
	return err
}

// removeExpired deletes the journals that have not been written for journalLife. It ignores errors.
func removeExpired(dir string) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > journalLife {
			_ = os.Remove(filepath.Join(dir, f.Name()))
		}
	}
}

func clusterDigest(cluster string) digest {
	sum := sha256.Sum256([]byte(cluster))
	return digest(sum[:])
}

// bind ties the journal to a cluster, by recording the cluster's ID as a record without a status. It returns
// false, and records nothing, if the journal is already tied to other clusters only and force is not set. For an
// empty (unknown) ID it returns true.
func (j *journal) bind(cluster string, force bool) bool {
	id := clusterDigest(cluster)
	if cluster == "" || j.earlier[id].count > 0 {
		return true
	}
	for _, a := range j.earlier {
		if a.status == admitv1.ScheduleResult_STATUS_UNSPECIFIED && !force {
			return false
		}
	}
	j.earlier[id] = acceptance{count: 1}
	j.record([]digest{id}, []*admitv1.ScheduleResult{{}})
	return true
}

// hadJobs reports whether the cluster accepted any job in an earlier run.
func (j *journal) hadJobs() bool {
	for _, a := range j.earlier {
		if a.status != admitv1.ScheduleResult_STATUS_UNSPECIFIED {
			return true
		}
	}
	return false
}

// take reports whether the cluster accepted this job in an earlier run, and with which status. It uses up one
// record, so if the file has more copies of the job than were accepted, the others are still sent.
func (j *journal) take(d digest) (admitv1.ScheduleResult_Status, bool) {
	a := j.earlier[d]
	if a.count == 0 {
		return 0, false
	}
	j.earlier[d] = acceptance{a.status, a.count - 1}
	return a.status, true
}

// requestID derives the request ID of a batch. A resumed run gets the same ID for the same batch, so repeating a
// call whose response was lost is safe while the cluster remembers the ID.
func (j *journal) requestID(offset int, batch []digest) string {
	text := fmt.Appendf(nil, "%d %d ", j.started.UnixNano(), offset)
	for _, d := range batch {
		text = append(text, d[:]...)
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// record appends a batch's accepted jobs to the journal, and returns how many there were.
func (j *journal) record(batch []digest, results []*admitv1.ScheduleResult) int {
	var records []byte
	for i, r := range results {
		if s := r.GetStatus(); s != admitv1.ScheduleResult_STATUS_SHED && s != admitv1.ScheduleResult_STATUS_ERROR {
			records = append(append(records, batch[i][:]...), byte(s))
		}
	}
	if j.file != nil && j.err == nil {
		_, j.err = j.file.Write(records)
	}
	return len(records) / recordSize
}

// close closes the journal, and deletes it if the run is complete.
func (j *journal) close(complete bool) error {
	if j.file != nil {
		j.err = errors.Join(j.err, j.file.Close())
	}
	if !complete {
		return j.err
	}
	if j.file != nil {
		if err := os.Remove(j.file.Name()); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
