package simulate

import (
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

const campaignPolicy = "../../../../examples/bulk-email/email.yaml"

// In five seconds, the campaign guide's provider takes 46 calls of 100 emails.
func TestCampaignPolicyKeepsTenantsApart(t *testing.T) {
	mark.Slow(t, "simulates floods of emails")
	const (
		flood    = "arrivals: {burst: {count: 5000}}, work: 300ms"
		campaign = "{name: june, tenant: acme, plan: business, category: newsletter, " + flood + "}"
		codes    = "{name: codes, tenant: acme, category: login-code, arrivals: {burst: {count: 100, at: 2s}}, work: 300ms}"
		allCodes = "{grants: {stream: codes, at_least: 100}}"
	)
	for _, c := range []struct{ name, streams, expect string }{
		{
			"a job without a category is limited",
			"{name: flood, tenant: free, " + flood + "}",
			"{grants: {stream: flood, at_most: 200}}",
		},
		{
			"a free tenant's login codes are limited",
			campaign + ", {name: flood, tenant: free, category: login-code, " + flood + "}",
			"{grants: {stream: flood, at_most: 200}}, {grants: {stream: june, at_least: 4400}}",
		},
		{
			"a paying tenant's login codes do not stop a campaign",
			campaign + ", " + codes + ", {name: flood, tenant: pro, plan: pro, category: login-code, " + flood + "}",
			"{grants: {stream: june, at_least: 800}}, " + allCodes,
		},
		{
			"a free tenant's campaign leaves room for its login codes",
			"{name: june, tenant: acme, category: newsletter, " + flood + "}, " + codes,
			"{grants: {stream: june, at_most: 100}}, " + allCodes,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			replay(t, string(readFile(t, campaignPolicy)), `
duration: 5s
streams: [`+c.streams+`]
workers: [{name: senders, kind: long_poll, count: 2, max_items: 5}]
expect: [`+c.expect+`]`).expectAll(t)
		})
	}
}
