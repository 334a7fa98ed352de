package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// paidTools are the hosted tools for which a provider is known to charge, in the order in which an error names them.
var paidTools = []string{WebSearchTool, imageGeneration, fileSearch, "code_interpreter", shell, codeExecution, googleSearch, "google_maps", "retrieval"}

// includesCodeFrom is the first version of Anthropic's web tools whose requests run code at no charge.
const includesCodeFrom = "20260209"

// OfferedTool is a hosted tool that a request lets the model use.
type OfferedTool struct {
	Name string
	// Uses is the request's limit on the tool's uses, or else 1.
	Uses int64
}

// ReadTools sets the call's ToolPrices from the route's, and its OfferedTools: those that have a price, or are known to
// cost money.
func (c *Call) ReadTools(req *Request, prices map[string]float64) {
	c.ToolPrices = prices
	if c.Kind != Counted {
		return
	}
	r, _ := req.parse()
	tools := r.tools()
	if c.fee == searchOptions {
		tools = append(tools, request{WebSearchTool: nil})
	}
	tools = slices.DeleteFunc(tools, request.isClientTool)
	if len(tools) == 0 {
		return
	}
	if slices.ContainsFunc(tools, request.includesCode) {
		c.ToolPrices = map[string]float64{}
		maps.Copy(c.ToolPrices, prices)
		c.ToolPrices[codeExecution] = 0
	}
	isGemini := c.Endpoint == "contents" || c.Endpoint == "interactions"
	for _, name := range union(paidTools, slices.Collect(maps.Keys(prices))) {
		if isGemini && (name == codeExecution || name == fileSearch) { // they cost only tokens there
			continue
		}
		if i := slices.IndexFunc(tools, func(tool request) bool { return tool.offers(name) }); i >= 0 {
			c.OfferedTools = append(c.OfferedTools, OfferedTool{name, cmp.Or(tools[i].count("max_uses"), r.count("max_tool_calls"), 1)})
		}
	}
}

// tools returns the entries of the request's tools, and of those that the items of its input add.
func (r request) tools() (all []request) {
	if json.Unmarshal(r["tools"], &all) != nil && r["tools"] != nil { // Gemini takes an object for a list of one
		all = []request{r.object("tools")}
	}
	if bytes.Contains(r["input"], []byte(`tools"`)) {
		var items []struct{ Tools []request }
		_ = json.Unmarshal(r["input"], &items) // the provider rejects any other type
		for _, item := range items {
			all = append(all, item.Tools...)
		}
	}
	return all
}

// isClientTool reports whether an entry of a request's tools is one that the caller runs itself.
func (r request) isClientTool() bool {
	switch r.text("type") {
	case "function", "custom":
		return true
	case shell:
		return !strings.HasPrefix(r.object("environment").text("type"), "container")
	}
	return r["input_schema"] != nil
}

func (r request) includesCode() bool {
	version, isWebTool := cutAny([]byte(r.text("type")), "web_search_", "web_fetch_")
	return isWebTool && len(version) == len(includesCodeFrom) && isDigit(version[0]) && string(version) >= includesCodeFrom
}

// offers reports whether an entry of a request's tools is the named one, in any version. Its kind is its type, as in
// {"type": "web_search_20250305"}, or in Gemini's format a key, as in {"googleSearch": {}}.
func (r request) offers(name string) bool {
	plain := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	if kind := r.text("type"); kind != "" {
		return strings.HasPrefix(kind, name)
	}
	for key := range r {
		if strings.HasPrefix(plain(key), plain(name)) || (name == googleSearch && plain(key) == "enterprisewebsearch") {
			return true
		}
	}
	return false
}

// AssumeTools raises a report to one use of each offered tool, if the provider finishes and bills a call whose response
// is lost.
func (c *Call) AssumeTools(report *Report) {
	if c.Stops() {
		return
	}
	for _, tool := range c.OfferedTools {
		if tool.Name != WebSearchTool {
			raise(&report.Tools, tool.Name, 1)
		} else if report.Tools[tool.Name] == 0 {
			report.Usage[WebSearch] = max(report.Usage[WebSearch], 1) // the model's own price can cover this one
		}
	}
}
