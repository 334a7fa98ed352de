// Package collection has the engine's containers: a copy-on-write B-tree, a map and a FIFO
// queue that release memory as they shrink, and an indexed heap. None is safe for concurrent
// writes.
package collection
