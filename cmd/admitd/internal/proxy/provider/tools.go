package provider

import (
	"bytes"
	"cmp"
	"maps"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
)

// WebSearchTool is the tool whose uses are the Unit WebSearch. A model's price can cover it.
const WebSearchTool = "web_search"

const (
	codeExecution   = "code_execution"
	fileSearch      = "file_search"
	googleSearch    = "google_search"
	imageGeneration = "image_generation"
	shell           = "shell"
)

// maxQueries limits the distinct search queries that are told apart in one response.
const maxQueries = 1000

// toolSign is a path in a response that shows the use of a hosted tool.
type toolSign struct {
	name   string
	counts toolUses
}

// toolUses says how the values at a toolSign's path count.
type toolUses uint8

const (
	onceInAll toolUses = iota
	eachValue
	distinctValues
)

// toolCounter counts the uses of hosted tools: those that a provider runs itself, and bills beside the tokens.
//
// A stream can show one use several times. OpenAI announces each tool call in an event, and lists them all
// again in the last one. So the count is the highest of any one event, or the number announced if that is more.
// A stream that is cut off after its second image is thus charged for two.
type toolCounter struct {
	// prices is the call's ToolPrices. Only those tools are counted, which bounds the maps.
	prices                   map[string]float64
	inEvent, announced, most map[string]int64
	// searches counts the web searches that a stream has announced, for when it ends without its usage.
	searches int64
	// queries holds the values that count as distinctValues.
	queries map[string]bool
}

func raise(counts *map[string]int64, name string, to int64) {
	if *counts == nil {
		*counts = map[string]int64{}
	}
	(*counts)[name] = max((*counts)[name], min(to, maxCount))
}

// noteTool records n uses of a tool in the current event. With n of 0, it records that there was at least one. If
// the tool has no price, it passes the field to noteUnread instead.
func (r *response) noteTool(name string, n int64, field, value []byte) {
	t := &r.tools
	switch _, priced := t.prices[name]; {
	case !isSet(value) || isIgnored(field):
	case !priced:
		r.noteUnread(field, value)
	case n == 0:
		raise(&t.most, name, 1)
	default:
		raise(&t.inEvent, name, t.inEvent[name]+n)
	}
}

// announcement is what an event says of a tool call that begins.
type announcement struct {
	// addsItem means that the event adds an item to OpenAI's output, and isServerTool that it starts an Anthropic
	// server_tool_use block.
	addsItem, isServerTool bool
	// endsItem means that the event completes an item, and failed that the item's status is failed.
	endsItem, failed bool
	// name is the item's type, such as file_search_call, or the block's name, such as web_search.
	name string
}

func (a *announcement) read(path, value []byte) {
	switch string(path) {
	case "type":
		a.addsItem = a.addsItem || string(value) == "response.output_item.added"
		a.endsItem = a.endsItem || string(value) == "response.output_item.done"
	case "item.status":
		a.failed = string(value) == "failed"
	case "content_block.type":
		a.isServerTool = string(value) == "server_tool_use"
	case "item.type", "content_block.name":
		a.name = string(value)
	}
}

// announce counts the tool call that an event begins, if any, and withdraws an image that has failed.
func (t *toolCounter) announce(a announcement) {
	name, isCall := strings.CutSuffix(a.name, "_call")
	switch {
	case a.endsItem && a.failed && name == imageGeneration && t.announced[name] > 0:
		t.announced[name]--
		return
	case !a.isServerTool && !(a.addsItem && isCall):
		return
	case name == WebSearchTool:
		t.searches++
		return
	case a.isServerTool && strings.HasSuffix(name, codeExecution): // also bash_code_execution
		if _, priced := t.prices[codeExecution]; priced {
			raise(&t.most, codeExecution, 1)
		}
		return
	}
	if _, priced := t.prices[name]; priced && a.addsItem && !isIgnored([]byte("output="+a.name)) {
		raise(&t.announced, name, t.announced[name]+1)
	}
}

func (t *toolCounter) endEvent() {
	for name, n := range t.inEvent {
		raise(&t.most, name, n)
	}
	clear(t.inEvent)
}

// noteToolSign records a tool's use if path is one of known.tools.
func (r *response) noteToolSign(path, value []byte) {
	switch sign, found := known.tools[string(path)]; {
	case !found:
	case sign.counts == eachValue:
		r.noteTool(sign.name, 1, path, value)
	case sign.counts == distinctValues && len(value) > 0:
		r.noteTool(sign.name, r.tools.addQuery(path, value)-r.tools.inEvent[sign.name], path, value)
	default:
		r.noteTool(sign.name, 0, path, value)
	}
}

// addQuery returns the number of distinct queries in the response so far.
func (t *toolCounter) addQuery(path, query []byte) int64 {
	if t.queries == nil {
		t.queries = map[string]bool{}
	}
	if len(t.queries) < maxQueries {
		t.queries[string(path)+"="+string(query)] = true
	}
	return int64(len(t.queries))
}

// noteUnknownCount reads a number in a usage object that no Unit covers.
func (r *response) noteUnknownCount(path, value []byte) {
	if tool, found := cutAny(path, "usage.server_tool_use."); found && bytes.HasSuffix(tool, []byte("_requests")) {
		r.noteTool(strings.TrimSuffix(string(tool), "_requests"), parseCount(value), path, value)
	} else if _, found := cutAny(path, "tool_usage.image_gen."); found {
		r.noteTool(imageGeneration, 0, path, value)
	} else {
		r.noteUnread(path, value)
	}
}

// addFees adds the uses of hosted tools to a report, and any fee that the request implies but no usage shows (see
// Call.fee).
func (r *UsageReader) addFees(report *Report) {
	report.Tools = maps.Clone(r.response.tools.most)
	for name, n := range r.response.tools.announced {
		raise(&report.Tools, name, n)
	}
	if _, perPrompt := cutAny([]byte(cmp.Or(report.Model, r.call.Model())), "gemini-1", "gemini-2"); perPrompt && report.Tools[googleSearch] > 1 {
		report.Tools[googleSearch] = 1
	}
	cutOff := !r.response.final || r.Failed()
	if cutOff {
		report.Usage[WebSearch] = max(report.Usage[WebSearch], min(r.response.tools.searches, maxCount))
	}
	_, searchPriced := r.call.ToolPrices[WebSearchTool]
	switch fee := r.call.fee; {
	case fee == searchOptions && searchPriced:
		raise(&report.Tools, WebSearchTool, 1)
	case fee != "" && !wildcard.MatchAny(r.call.UnbilledFields, fee):
		report.Unread = cmp.Or(report.Unread, fee)
	}
	if report.Total()[WebSearch] > 0 { // the usage already counts the searches, so do not charge them twice
		delete(report.Tools, WebSearchTool)
	}
}
