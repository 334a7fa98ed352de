package format

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"testing"

	"github.com/admitd/admit/admission"
)

func backupBytes(t testing.TB, st *admission.State) []byte {
	t.Helper()
	var b bytes.Buffer
	var rows int64
	image := st.Snapshot()
	if err := WriteBackup(&b, image, func() { rows++ }); err != nil {
		t.Fatal(err)
	}
	if rows != image.Len() {
		t.Fatalf("progress ends at %d of %d rows", rows, image.Len())
	}
	return b.Bytes()
}

func readBackup(b []byte) (*admission.State, error) {
	return ReadBackup(bytes.NewReader(b), int64(len(b)))
}

func TestBackupRoundTrip(t *testing.T) {
	st := busyState(t)
	got, err := readBackup(backupBytes(t, st))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshotBytes(t, got), snapshotBytes(t, st)) {
		t.Error("the state changed")
	}
}

func TestBackupDamagedAtAnyByteIsRefused(t *testing.T) {
	good := backupBytes(t, admission.New())
	for i := range good {
		if _, err := readBackup(good[:i]); !errors.Is(err, ErrCorrupt) {
			t.Errorf("truncated to %d bytes: %v", i, err)
		}
		if _, err := readBackup(damaged(good, uint(i), []byte{1}, 0)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d flipped: %v", i, err)
		}
	}
}

// Arbitrary bytes are refused. With a matching checksum they reach the decoder, which
// must refuse them or return a state that can be forked and written.
func FuzzReadBackup(f *testing.F) {
	for _, st := range []*admission.State{admission.New(), busyState(f)} {
		good := backupBytes(f, st)
		f.Add(good[:len(good)-sha256.Size])
		f.Add(good[:len(good)/2])
	}
	f.Add([]byte(backupMagic))
	f.Fuzz(func(t *testing.T, body []byte) {
		sum := sha256.Sum256(body)
		if st, err := readBackup(slices.Concat(body, sum[:])); err == nil {
			st.Fork(1 << 51)
			backupBytes(t, st)
		}
		sum[0]++
		if _, err := readBackup(slices.Concat(body, sum[:])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("with a wrong checksum: %v", err)
		}
	})
}
