package billing

import (
	"cmp"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
)

// anyName is the catch-all pattern, used only if no other matches.
const anyName = "*"

// batchEntry is the name in Prices.Calls that opens batches. It names no model and no path.
const batchEntry = "batches"

// Prices are a route's prices.
type Prices struct {
	// Tokens maps model patterns to prices. Except for "*", they take precedence over File, which maps exact
	// model names.
	Tokens, File map[string]Price
	// Calls has the price of one provider.Uncounted call, by a pattern of its model or path, or as batchEntry.
	Calls map[string]float64
}

// bestPattern returns the first name if it is listed, or else the longest pattern that matches any of them, or "".
func bestPattern[V any](byPattern map[string]V, names ...string) (best string) {
	if _, exact := byPattern[names[0]]; exact {
		return names[0]
	}
	for pattern := range byPattern {
		if cmp.Or(cmp.Compare(len(pattern), len(best)), cmp.Compare(pattern, best)) > 0 &&
			slices.ContainsFunc(names, func(name string) bool { return wildcard.Match(pattern, name) }) {
			best = pattern
		}
	}
	return best
}

// Own returns the price of a model in any of its spellings, or nil. It ignores the catch-all "*". names are
// alternative names of the model, the most specific first. prefix is the provider's prefix in the price file.
func (p *Prices) Own(prefix string, names ...string) (inFile Price) {
	if len(p.Tokens)+len(p.File) == 0 {
		return nil
	}
	for _, name := range names {
		if name == "" {
			continue
		}
		spellings := provider.Spellings(name)
		if pattern := bestPattern(p.Tokens, spellings...); pattern != "" && pattern != anyName {
			price := p.Tokens[pattern]
			if price.claimsExact() && !p.confirms(pattern, prefix, spellings) {
				return price.asStandIn("the model has only the price of the pattern " + pattern)
			}
			return price
		}
		if inFile == nil {
			inFile = p.inFile(prefix, spellings)
		}
	}
	return inFile
}

// lists reports whether a model has a price under its full name. Unlike Own, it does not strip the date or region.
func (p *Prices) lists(prefix, name string) bool {
	names := []string{name, name[strings.LastIndexByte(name, '/')+1:]}
	if base := provider.BaseModel(name); base != name {
		names = append(names, "ft:"+base)
	}
	pattern := bestPattern(p.Tokens, names...)
	return (pattern != "" && pattern != anyName) || p.inFile(prefix, names) != nil
}

// confirms reports whether a pattern's price is exact for a model. names are the model's spellings, the fullest first.
//
// For example, the pattern gpt-4o* literally names gpt-4o, which is also gpt-4o-2024-05-13 without its date. That is
// enough, unless the price file charges differently for the dated name than for the plain one. The pattern also matches
// gpt-4o-pro, which may have come out after the price was written, so for that model the price file must agree.
func (p *Prices) confirms(pattern, prefix string, names []string) bool {
	listed := p.inFile(prefix, names)
	if listed != nil && p.Tokens[pattern].agrees(listed) {
		return true
	}
	stem := slices.Index(names, strings.Trim(pattern, "*-"))
	if stem < 0 {
		return false
	}
	dated, plain := p.inFile(prefix, names[:stem]), p.inFile(prefix, names[stem:])
	return dated == nil || (plain != nil && dated.agrees(plain))
}

// agrees reports whether two prices have the same rates for input and output in their first band, apart from
// rounding.
func (p Price) agrees(other Price) bool {
	same := func(unit provider.Unit) bool { return float32(p[0].Rates[unit]) == float32(other[0].Rates[unit]) }
	return same(provider.Input) && same(provider.Output)
}

func (p *Prices) inFile(prefix string, spellings []string) Price {
	for _, tried := range slices.Compact([]string{prefix, ""}) {
		for _, name := range spellings {
			switch price := p.File[tried+name]; {
			case price == nil:
			case strings.HasPrefix(tried+name, prefix):
				return price
			default:
				return price.asStandIn("the price file lacks the model under " + prefix)
			}
		}
	}
	return nil
}

// catchAll returns the price of "*", or nil.
func (p *Prices) catchAll() Price {
	return p.Tokens[anyName].asStandIn(`the model has only the price "*"`)
}

// callPattern returns the pattern in Calls for the first name that matches one, or "".
func (p *Prices) callPattern(names ...string) string {
	for _, name := range names {
		if pattern := bestPattern(p.Calls, name); pattern != "" && pattern != batchEntry {
			return pattern
		}
	}
	return ""
}

// pathNames returns the ways in which call prices can name a path. prefix is the route's path.
func pathNames(prefix, path string) []string {
	return []string{path, prefix + path, strings.TrimPrefix(path, "/")}
}
