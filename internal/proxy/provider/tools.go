package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/internal/proxy/wildcard"
)

// WebSearchTool is the tool whose uses are the Unit WebSearch. A model's price can cover it.
const WebSearchTool = "web_search"

const codeExecution = "code_execution"

// toolSign is a path in a response that shows the use of a hosted tool.
type toolSign struct {
	name string
	// each means that every value at the path is one use. Otherwise the values show only that the call used the tool.
	each bool
}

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
	// unpriced is the first tool that has no price and is not among the unbilled fields.
	unpriced string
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
		if t.unpriced == "" && !wildcard.MatchAny(r.unbilled, string(field)) {
			t.unpriced = name
		}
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
	// name is the item's type, such as file_search_call, or the block's name, such as web_search.
	name string
}

func (a *announcement) read(path, value []byte) {
	switch string(path) {
	case "type":
		a.addsItem = a.addsItem || string(value) == "response.output_item.added"
	case "content_block.type":
		a.isServerTool = string(value) == "server_tool_use"
	case "item.type", "content_block.name":
		a.name = string(value)
	}
}

// announce counts the tool call that an event begins, if any.
func (t *toolCounter) announce(a announcement) {
	name, isCall := strings.CutSuffix(a.name, "_call")
	switch {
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
		raise(&t.most, name, t.announced[name])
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
	case found && sign.each:
		r.noteTool(sign.name, 1, path, value)
	case found:
		r.noteTool(sign.name, 0, path, value)
	}
}

// noteUnknownCount reads a number in a usage object that no Unit covers.
func (r *response) noteUnknownCount(path, value []byte) {
	if tool, found := cutAny(path, "usage.server_tool_use."); found && bytes.HasSuffix(tool, []byte("_requests")) {
		r.noteTool(strings.TrimSuffix(string(tool), "_requests"), parseCount(value), path, value)
	} else if _, found := cutAny(path, "tool_usage.image_gen."); found {
		r.noteTool("image_generation", 0, path, value)
	} else {
		r.noteUnread(path, value)
	}
}

// addFees adds the uses of hosted tools to a report, and any fee that the request implies but no usage shows (see
// Call.fee).
func (r *UsageReader) addFees(report *Report) {
	report.Tools, report.UnpricedTool = maps.Clone(r.response.tools.most), r.response.tools.unpriced
	cutOff := !r.response.final || r.Failed()
	if cutOff && len(r.call.ToolPrices) > 0 {
		report.Usage[WebSearch] = max(report.Usage[WebSearch], min(r.response.tools.searches, maxCount))
	}
	_, searchPriced := r.call.ToolPrices[WebSearchTool]
	switch fee := r.call.fee; {
	case fee == searchOptions && searchPriced:
		raise(&report.Tools, WebSearchTool, 1)
	case fee != "" && !wildcard.MatchAny(r.call.UnbilledFields, fee):
		report.Unread = cmp.Or(report.Unread, fee)
		if fee == searchOptions {
			report.UnpricedTool = cmp.Or(report.UnpricedTool, WebSearchTool)
		}
	}
	if report.Total()[WebSearch] > 0 { // the usage already counts the searches, so do not charge them twice
		delete(report.Tools, WebSearchTool)
	}
}

// AssumeTools raises a report to one use of each offered tool, as was reserved, if the provider finishes and bills a
// call whose response is lost.
func (c *Call) AssumeTools(report *Report) {
	if c.Stops() {
		return
	}
	for _, name := range c.OfferedTools {
		if name != WebSearchTool {
			raise(&report.Tools, name, 1)
		} else if report.Tools[name] == 0 {
			report.Usage[WebSearch] = max(report.Usage[WebSearch], 1) // the model's own price can cover this one
		}
	}
}

// OfferedTools returns the tools that the request lets the model use, among those that can have a price: the
// route's priced ones, and web search, which a model's price can cover. A route without prices reserves no tools.
func (req *Request) OfferedTools(prices map[string]float64) (names []string) {
	if len(prices) == 0 {
		return nil
	}
	candidates := slices.Collect(maps.Keys(prices))
	if _, priced := prices[WebSearchTool]; !priced && bytes.Contains(req.fields["tools"], []byte(WebSearchTool)) {
		candidates = append(candidates, WebSearchTool)
	}
	r, _ := req.parse()
	var tools []request
	_ = json.Unmarshal(r["tools"], &tools) // the provider rejects any other type
	if r.unreportedFee("") == searchOptions {
		tools = append(tools, request{WebSearchTool: nil})
	}
	for _, name := range candidates {
		if slices.ContainsFunc(tools, func(tool request) bool { return tool.offers(name) }) {
			names = append(names, name)
		}
	}
	return names
}

// offers reports whether an entry of a request's tools is the named one, in any version. Its kind is its type, as in
// {"type": "web_search_20250305"}, or in Gemini's format a key, as in {"googleSearch": {}}.
func (r request) offers(name string) bool {
	plain := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	if kind := r.text("type"); kind != "" {
		return strings.HasPrefix(kind, name)
	}
	for key := range r {
		if strings.HasPrefix(plain(key), plain(name)) {
			return true
		}
	}
	return false
}
