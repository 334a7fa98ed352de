package usage

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// table holds packed rows in the order of their keys. The zero table is empty.
//
// A pointer for each row would take about as much memory as the row, so rows are concatenated into blocks. A block is
// an immutable string, which a write replaces. Blocks are grouped into chunks, so that the first write after a snapshot
// copies only the list of chunks and one chunk. A collection.Tree of blocks would not do: its nodes share an array after
// a split, which keeps replaced blocks in memory.
//
// Where blocks end depends on the order of the writes, and differs after a restore, so no decision may depend on it.
// Each block has at least blockBytes and each chunk at least chunkBlocks, unless it is the only one. That bounds the
// heap by the size of the rows; see packedBytes.
type table struct {
	chunks []chunk
	rows   int
	// bytes is the total length of the blocks.
	bytes int64
	// shared means that another table has the same chunks, so they must be copied before a write.
	shared bool
}

type chunk struct {
	blocks []string
	rows   int
	// shared is table.shared for the list of blocks.
	shared bool
}

// A block or a chunk is split at twice these sizes.
const (
	blockBytes  = 384
	chunkBlocks = 32
)

// position is the start of a row, or the end of a block.
type position struct{ chunk, block, offset int }

// share returns a copy in constant time. A write to either table leaves the other as it was.
func (t *table) share() table {
	t.shared = true
	return *t
}

// seek returns where the row with a packed key is, or where it belongs. It also returns that row, or "".
func (t *table) seek(key string) (at position, row reader) {
	if t.rows == 0 {
		return at, ""
	}
	startsAfter := func(block string) bool { return compareKeys(new(reader(block)).row(), reader(key)) > 0 }
	at.chunk = sort.Search(len(t.chunks)-1, func(i int) bool { return startsAfter(t.chunks[i+1].blocks[0]) })
	blocks := t.chunks[at.chunk].blocks
	at.block = sort.Search(len(blocks)-1, func(i int) bool { return startsAfter(blocks[i+1]) })
	block := blocks[at.block]
	for rest := reader(block); rest != ""; at.offset = len(block) - len(rest) {
		switch order := compareKeys(rest.row(), reader(key)); {
		case order == 0:
			return at, reader(block[at.offset : len(block)-len(rest)])
		case order > 0:
			return at, ""
		}
	}
	return at, ""
}

func (t *table) has(k Key) bool {
	_, row := t.seek(packKey(k))
	return row != ""
}

// get returns the totals of a row, and whether it exists.
func (t *table) get(k Key) (Totals, bool) {
	key := packKey(k)
	_, row := t.seek(key)
	if row == "" {
		return Totals{}, false
	}
	return row.row()[len(key):].totals(nil), true
}

// addTo adds to the totals of a row, and reports whether it exists. It does not insert one.
func (t *table) addTo(k Key, used *Totals) bool {
	key := packKey(k)
	at, row := t.seek(key)
	if row == "" {
		return false
	}
	size := len(row)
	sum := row.row()[len(key):].totals(make([]Meter, 0, usualMeters))
	sum.Add(used)
	t.replace(at, size, appendRow(make([]byte, 0, usualRowBytes), key, &sum))
	return true
}

// set inserts or replaces a row.
func (t *table) set(k Key, totals *Totals) {
	key := packKey(k)
	at, row := t.seek(key)
	t.replace(at, len(row), appendRow(make([]byte, 0, usualRowBytes), key, totals))
}

// delete removes a row, which must exist.
func (t *table) delete(k Key) {
	at, row := t.seek(packKey(k))
	t.replace(at, len(row), nil)
}

// from yields the key and totals of each row from a position on.
func (t *table) from(at position) iter.Seq[reader] {
	return func(yield func(reader) bool) {
		for _, c := range t.chunks[at.chunk:] {
			for _, block := range c.blocks[at.block:] {
				for rest := reader(block[at.offset:]); rest != ""; {
					if !yield(rest.row()) {
						return
					}
				}
				at.offset = 0
			}
			at.block = 0
		}
	}
}

// count returns the number of a tenant's rows. It scans at most two chunks.
func (t *table) count(tenant string) (n int) {
	if t.rows == 0 {
		return 0
	}
	first, _ := t.seek(packKey(Key{Tenant: tenant}))
	end, _ := t.seek(packKey(Key{Tenant: tenant + "\x00"}))
	if first.chunk == end.chunk { // the usual case: skip the blocks that both positions have before them
		blocks := t.chunks[first.chunk].blocks[first.block:]
		return rowsBefore(blocks, end.block-first.block, end.offset) - rowsBefore(blocks, 0, first.offset)
	}
	for _, c := range t.chunks[first.chunk:end.chunk] {
		n += c.rows
	}
	return n + rowsBefore(t.chunks[end.chunk].blocks, end.block, end.offset) - rowsBefore(t.chunks[first.chunk].blocks, first.block, first.offset)
}

func rowsBefore(blocks []string, block, offset int) int {
	return rowsIn(blocks[:block]...) + rowsIn(blocks[block][:offset])
}

func rowsIn(blocks ...string) (n int) {
	for _, block := range blocks {
		for rest := reader(block); rest != ""; n++ {
			rest.row()
		}
	}
	return n
}

// replace puts row in the place of the row of that size at a position. A size of 0 inserts, and an empty row deletes.
func (t *table) replace(at position, size int, row []byte) {
	if t.rows == 0 {
		*t = table{chunks: []chunk{{blocks: []string{""}}}}
	}
	c := t.writable(at.chunk)
	old := c.blocks[at.block]
	var block strings.Builder // always a new string: a substring would keep all of the old block in memory
	block.Grow(len(old) - size + len(row))
	block.WriteString(old[:at.offset])
	block.Write(row)
	block.WriteString(old[at.offset+size:])
	c.blocks[at.block] = block.String()

	added := min(len(row), 1) - min(size, 1)
	c.rows += added
	t.rows += added
	t.bytes += int64(len(row) - size)
	c.balanceBlock(at.block)
	t.balanceChunk(at.chunk)
}

func (t *table) writable(i int) *chunk {
	if t.shared {
		t.chunks, t.shared = slices.Clone(t.chunks), false
		for j := range t.chunks {
			t.chunks[j].shared = true
		}
	}
	c := &t.chunks[i]
	if c.shared {
		c.blocks, c.shared = slices.Clone(c.blocks), false
	}
	return c
}

// balanceBlock joins a block that is too small to a neighbour, and splits one that is too large.
func (c *chunk) balanceBlock(i int) {
	from, to := i, i+1
	if size := len(c.blocks[i]); size < blockBytes && len(c.blocks) > 1 {
		from = max(i-1, 0)
		to = from + 2
	} else if size < 2*blockBytes {
		return
	}
	var parts []string
	all := strings.Join(c.blocks[from:to], "")
	for rest := reader(all); len(rest) >= blockBytes; rest.row() {
		if size := len(all) - len(rest); size >= blockBytes {
			parts, all = append(parts, strings.Clone(all[:size])), all[size:]
		}
	}
	c.blocks = slices.Concat(c.blocks[:from], parts, []string{strings.Clone(all)}, c.blocks[to:])
}

// balanceChunk is balanceBlock for a chunk.
func (t *table) balanceChunk(i int) {
	from, to := i, i+1
	if size := len(t.chunks[i].blocks); size < chunkBlocks && len(t.chunks) > 1 {
		from = max(i-1, 0)
		to = from + 2
	} else if size < 2*chunkBlocks {
		return
	}
	var all []string
	for _, c := range t.chunks[from:to] {
		all = append(all, c.blocks...)
	}
	parts := []chunk{newChunk(all)}
	if half := len(all) / 2; half >= chunkBlocks {
		parts = []chunk{newChunk(all[:half]), newChunk(all[half:])}
	}
	t.chunks = slices.Concat(t.chunks[:from], parts, t.chunks[to:])
}

func newChunk(blocks []string) chunk {
	return chunk{blocks: slices.Clone(blocks), rows: rowsIn(blocks...)}
}
