package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// The null device can't be flushed: each try that reaches the system fails.
func TestEachFlushOfASegmentReachesTheSystem(t *testing.T) {
	f, err := segmentFiles().OpenWriter(filepath.Split(os.DevNull))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for i, wantDataOnly := range []bool{false, false, true} {
		if wantDataOnly {
			f.(*walFile).named.Store(true)
		}
		err := f.Sync()
		if _, dataOnly := errors.AsType[*os.SyscallError](err); !errors.Is(err, syscall.EINVAL) || dataOnly != wantDataOnly {
			t.Errorf("flush %d: %v; want it refused, and of data only: %v", i, err, wantDataOnly)
		}
	}
}
