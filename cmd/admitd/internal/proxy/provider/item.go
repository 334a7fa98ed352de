package provider

import (
	"bytes"
	"strings"
)

// item is the object being parsed in a response's list of typed objects, such as {"modality": "AUDIO",
// "tokenCount": 90}. A tool call has no amount of its own, and counts as 1.
type item struct {
	kind []byte
	// action is what a web search did.
	action    string
	amount    int64
	hasAmount bool
	failed    bool
}

// groundingCounts is the list in which Gemini's interactions count their hosted tools.
const groundingCounts = "usage.grounding_tool_count"

// countedLists are the paths of the lists whose items are counted: groundingCounts, and each LIST in a key of
// api.usage that has the form LIST=KIND.
var countedLists = func() map[string]bool {
	lists := map[string]bool{groundingCounts: true}
	for row := range known.usage {
		if list, _, found := strings.Cut(row, "="); found {
			lists[list] = true
		}
	}
	return lists
}()

// value records a JSON value if its path is an item's kind or amount, and reports whether it was.
func (it *item) value(path, value []byte) bool {
	if string(path) == "output.action.type" {
		it.action = string(value)
	}
	if string(path) == "output.status" {
		it.failed = string(value) == "failed"
	}
	if string(path) == groundingCounts+".count" {
		it.amount, it.hasAmount = parseCount(value), true
		return true
	}
	dot := max(bytes.LastIndexByte(path, '.'), 0)
	switch string(path[dot:]) {
	case ".type", ".modality", ".ttl":
		if countedLists[string(path[:dot])] {
			it.kind = append(it.kind[:0], value...)
			return true
		}
	case ".tokenCount", ".tokens", ".inputTokens":
		if countedLists[string(path[:dot])] {
			it.amount, it.hasAmount = parseCount(value), true
			return true
		}
	}
	return false
}

// endItem is called when an object ends at path. If path is in countedLists, it counts the current item as usage
// or as a tool call, or notes that it cannot be priced.
func (r *response) endItem(path []byte) {
	it, sums := &r.event.item, &r.event.items.counts
	if (len(it.kind) == 0 && !it.hasAmount) || !countedLists[string(path)] {
		return
	}
	row := string(path) + "=" + string(it.kind)
	if string(it.kind) == "web_search_call" && it.action != "" && it.action != "search" {
		row += ":" + it.action
	}
	tool, isCall := bytes.CutSuffix(it.kind, []byte("_call"))
	if !it.hasAmount && isCall {
		it.amount = 1
	}
	switch field, counted := known.usage[row]; {
	case counted:
		sums[field] = min(sums[field]+it.amount, maxCount)
	case it.amount == 0, it.failed && string(tool) == imageGeneration:
	case string(path) == groundingCounts:
		r.noteTool(string(it.kind), it.amount, []byte(groundingCounts+".count"), []byte(row))
	case isCall:
		r.noteTool(string(tool), it.amount, []byte(row), it.kind)
	default:
		r.noteUnread([]byte(row), it.kind)
	}
	*it = item{}
}
