// Package replay has one use of each kind that the pinned constants must cover, and some that they must not.
package replay

import "time"

const batch, shown = 500, 5

type rule int

const first, second rule = 0, 1

var levels = [...]int{second: 2}

type shape interface{ area() int }

type square struct{}

func (square) area() int { return 4 }

// circle is never used by Apply, so a call through shape cannot reach it.
type circle struct{}

func (circle) area() int { return 7 }

type box[T any] struct{}

func (*box[T]) size() int { return 16 }

func Apply(n int) (int, time.Duration) {
	var s shape = square{}
	return n/3 + 3*batch + 1 + levels[first] + s.area() + new(box[string]).size(), 36 * time.Hour
}

func Read() int { return shown + circle{}.area() }
