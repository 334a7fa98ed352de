// Package bulk has large pieces of work take turns, on half of the process's processors.
//
// Go lets a goroutine run for 10 ms, and looks at the network no more often while all
// processors are busy. Ten batches of a thousand that are read at once would hold up
// everybody else until the last of them is.
package bulk

import "runtime"

// Work is large from so many items, or bytes of a message: a few tenths of a millisecond.
const (
	manyItems = 256
	manyBytes = 16 << 10
)

var turns = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// Turn is the right to work. Who has it may wait for a lock, but not for a disk, the network or
// another turn.
type Turn struct{ taken bool }

// Items waits for the turn of work on so many items. Small work does not wait.
func Items(n int) Turn { return take(n >= manyItems) }

// Bytes is Items for work on a message.
func Bytes(n int) Turn { return take(n >= manyBytes) }

func take(large bool) Turn {
	if large {
		turns <- struct{}{}
	}
	return Turn{large}
}

// End passes the turn on.
func (t Turn) End() {
	if t.taken {
		<-turns
	}
}
