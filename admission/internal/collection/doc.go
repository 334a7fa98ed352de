// Package collection has the engine's containers: a copy-on-write B-tree, a map and a FIFO
// queue that release memory as they shrink, an indexed heap, and a set that is divided into lines.
// None is safe for concurrent writes.
package collection
