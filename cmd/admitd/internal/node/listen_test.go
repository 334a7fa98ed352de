package node

import (
	"math"
	"testing"
)

func TestConnectionsLeaveFiles(t *testing.T) {
	for files, want := range map[uint64]int{
		0: 16, 64: 16, 207: 16, 208: 16, 209: 17, 1024: 768, 1 << 20: 1<<20 - 8320, math.MaxUint64: math.MaxInt32 - 8320,
	} {
		if got := newPortLimits(files, 0, false).grpc; got != want {
			t.Errorf("%d files leave %d connections, want %d", files, got, want)
		}
	}
}

func TestConnectionsFollowTheMemoryLimit(t *testing.T) {
	for _, test := range []struct {
		files  uint64
		memory int64
		want   portLimits
	}{
		{65536, 0, portLimits{56960, 8192, 4096}},
		{65536, 1, portLimits{64, 64, 48}},
		{65536, 96 << 20, portLimits{629, 629, 472}},
		{65536, 768 << 20, portLimits{5033, 5033, 3775}}, // a node of 1 GiB has room for its 3,500 polls on either port
		{1024, 768 << 20, portLimits{512, 128, 64}},
	} {
		if got := newPortLimits(test.files, test.memory, true); got != test.want {
			t.Errorf("%d files and %d bytes give %+v, want %+v", test.files, test.memory, got, test.want)
		}
	}
}
