package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"time"
)

var errDamaged = errors.New("the file is empty, truncated or damaged")

// verdict is the result of verifying one version of a file.
type verdict struct {
	size     int64
	modified time.Time
	err      error
}

// intact reports whether the backup taken at the given time matches its checksum. It reads the file
// again only if its size or modification time has changed, or the last read had an I/O error.
func (s *Scheduler) intact(ctx context.Context, at time.Time) bool {
	info, err := os.Stat(s.path(at))
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	last := s.verified[at]
	if last.size == info.Size() && last.modified.Equal(info.ModTime()) && (last.err == nil || errors.Is(last.err, errDamaged)) {
		return last.err == nil
	}
	err = verify(ctx, s.path(at))
	if err != nil && last.err == nil && ctx.Err() == nil && !errors.Is(err, os.ErrNotExist) {
		s.log.Warn("ignoring an unusable backup; repair or delete it", "file", s.path(at), "error", err)
	}
	s.verified[at] = verdict{info.Size(), info.ModTime(), err}
	return err == nil
}

// verify checks that a file ends with the SHA-256 of what precedes it, as a backup does.
func verify(ctx context.Context, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { f.Close() })() // so that a large file does not delay a shutdown
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() <= sha256.Size {
		return errDamaged
	}
	sum, stored := sha256.New(), make([]byte, sha256.Size)
	if _, err := io.CopyN(sum, f, info.Size()-sha256.Size); err != nil {
		return err
	}
	if _, err := io.ReadFull(f, stored); err != nil {
		return err
	}
	if !bytes.Equal(stored, sum.Sum(nil)) {
		return errDamaged
	}
	return nil
}
