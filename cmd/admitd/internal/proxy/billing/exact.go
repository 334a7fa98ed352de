package billing

import (
	"fmt"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
)

const noPrice = "the model has no price"

// These tiers and regions use the standard rates, unless a price lists them. on_demand is Groq's and Vertex AI's name.
var (
	standardTiers   = []string{"", "on_demand"}
	standardRegions = []string{"", "global", "not_available"}
)

// These fields of the price file multiply a model's token prices at some hosts.
const (
	usSurcharge      = "regional_processing_uplift_multiplier_us"
	euSurcharge      = "regional_processing_uplift_multiplier_eu"
	vertexSurcharge  = "regional_endpoint_uplift_multiplier"
	fedRAMPSurcharge = "fedramp_uplift_multiplier"
)

// SurchargeAt returns the Target.Surcharge of a host.
func SurchargeAt(host string) string {
	switch host = strings.ToLower(host); {
	case host == "gov.api.openai.com":
		return fedRAMPSurcharge
	case host == "us.api.openai.com":
		return usSurcharge
	case strings.HasSuffix(host, ".api.openai.com"): // the other regions have the same surcharge
		return euSurcharge
	case strings.HasSuffix(host, "-aiplatform.googleapis.com"), strings.HasSuffix(host, ".rep.googleapis.com"):
		return vertexSurcharge
	}
	return ""
}

// use is one model's usage in a call, with the endpoint that served it.
type use struct {
	provider.Report
	endpoint string
	unbilled []string
}

// whyGuess returns "" if a model's price is exact for u, and otherwise the reason, for the operator.
//
// A price is exact if it is the model's own, it lists a rate for everything that the call used, and neither the
// response nor the price file has a relevant field that the proxy cannot price. Providers often add fields, so the
// proxy lists the harmless ones (see otherFields), and any other makes the price a guess.
func (p Price) whyGuess(u use) string {
	switch {
	case p == nil:
		return noPrice
	case p[0].standIn != "":
		return p[0].standIn
	case p.declaredFree():
		return ""
	case u.Unread != "":
		return fmt.Sprintf("the call has %.128s, which the proxy cannot price", u.Unread)
	case p.hidesImages(u.Usage, u.Traits):
		return "the response does not separate text from images"
	case p[0].Regions[u.Region] == 0 && !slices.Contains(standardRegions, u.Region):
		return fmt.Sprintf("the price lacks the region %.64s", u.Region)
	}
	for _, field := range p[0].unread {
		if field.applies(u) && !wildcard.MatchAny(u.unbilled, field.name) {
			return fmt.Sprintf("the price file has %.128s, which the proxy does not read", field.name)
		}
	}
	return p.band(u.Usage.AllInput()).missingRate(u.Usage, u.Tier)
}

func (b *Band) missingRate(u provider.Usage, tier string) string {
	if _, listed := b.Tiers[tier]; !listed && !slices.Contains(standardTiers, tier) {
		return fmt.Sprintf("the price lacks the tier %.64s", tier)
	}
	assumed, hasOwn := b.assumedIn[tier]
	if !hasOwn {
		assumed = b.Assumed
	}
	for unit := range provider.Units {
		if u[unit] > 0 && assumed[unit] {
			return fmt.Sprintf("the price lacks %s for the call's tier and prompt length", unit)
		}
	}
	return ""
}

func (p Price) declaredFree() bool { return len(p) == 1 && !p[0].fromFile && p[0].Rates == Rates{} }

// claimsExact reports whether the price counts as the model's own, so that the caller must check that it was found
// under the right name. It is false for a nil or free price, and for a substitute (see Band.standIn).
func (p Price) claimsExact() bool { return p != nil && p[0].standIn == "" && !p.declaredFree() }
