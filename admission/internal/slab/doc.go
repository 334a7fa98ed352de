// Package slab stores millions of small records without a pointer or an allocation for each.
//
// A [Heap] holds the records, which are byte strings, and names each by a four-byte [Ref]. An [Index] keeps Refs in the
// order of their records. What many records have in common is stored once in a [Shared], and they hold its number.
//
// Each type has a cheap Snapshot, which any goroutine may read. The zero value of each is empty.
//
// Refs and numbers depend on the order of earlier writes, which a restore does not keep. So no decision may read their values.
package slab
