package provider

import (
	"bytes"
	"strings"
)

// item is the current object of a list whose objects have a kind, such as {"modality": "AUDIO", "tokenCount": 90}.
// One without an amount counts as 1.
type item struct {
	kind      []byte
	amount    int64
	hasAmount bool
}

// countedLists are the paths of the lists that the tables have rows for.
var countedLists = func() map[string]bool {
	lists := map[string]bool{}
	for row := range known.usage {
		if list, _, found := strings.Cut(row, "="); found {
			lists[list] = true
		}
	}
	return lists
}()

func (it *item) value(path, value []byte) {
	dot := max(bytes.LastIndexByte(path, '.'), 0)
	switch string(path[dot:]) {
	case ".type", ".modality", ".ttl":
		if countedLists[string(path[:dot])] {
			it.kind = append(it.kind[:0], value...)
		}
	case ".tokenCount", ".tokens", ".inputTokens":
		if countedLists[string(path[:dot])] {
			it.amount, it.hasAmount = parseCount(value), true
		}
	}
}

// end adds the item, if it is the object that ends at path.
func (it *item) end(path []byte, into *counts) {
	if len(it.kind) == 0 && !it.hasAmount || !countedLists[string(path)] {
		return
	}
	if field, counted := known.usage[string(path)+"="+string(it.kind)]; counted {
		if !it.hasAmount && !isUsage(path) {
			it.amount = 1
		}
		into[field] = min(into[field]+it.amount, maxCount)
	}
	*it = item{}
}
