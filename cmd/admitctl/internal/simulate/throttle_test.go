package simulate

import "testing"

// A campaign's 429 pauses no higher lane.
func TestLoginCodesBesideAThrottledCampaign(t *testing.T) {
	const policy = `
pools:
- name: p
  buckets: [{name: provider, scope: POOL, capacity: 10, period: 1s, sliding: true, charge: PERMIT}]
  lanes: [{name: high}, {name: default, leave_tokens: {provider: 2}}]
  categories: {otp: high}`
	const codes = `
duration: 1h
streams:
- {name: codes, tenant: bank, category: otp, arrivals: {constant: {rate: 0.01}}, work: 200ms}`
	for name, rest := range map[string]string{
		"one call in five is refused": `
- {name: news, tenant: shop, arrivals: {burst: {count: 3000}}, work: 200ms, throttle: {rate: 0.2}}
expect: [{grants: {stream: news, at_least: 3000}}, {wait_max: {stream: codes, at_most: 1s}}]`,
		"a whole campaign is refused": `
- {name: news, tenant: shop, arrivals: {burst: {count: 3000}}, work: 200ms, throttle: {rate: 1}}
expect: [{grants: {stream: codes, at_least: 35}}, {wait_max: {stream: codes, at_most: 1s}}]`,
		"one call in a hundred is refused for a minute": `
- {name: news, tenant: shop, arrivals: {burst: {count: 3000}}, work: 200ms, throttle: {rate: 0.01, retry_after: 60s}}
expect: [{grants: {stream: news, at_least: 3000}}, {wait_max: {stream: codes, at_most: 1s}}]`,
		"one job is always refused": `
- {name: news, tenant: shop, arrivals: {burst: {count: 1}}, work: 200ms, throttle: {rate: 1}}
expect: [{wait_max: {stream: codes, at_most: 1s}}]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replay(t, policy, codes+rest+polled).expectAll(t)
		})
	}
}
