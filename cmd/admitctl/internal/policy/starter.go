package policy

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/internal/llm"
	"github.com/admitd/admit/internal/policy"
)

// This file generates the policies of "policy init". They are built as text so that they can contain
// comments.

// llmLimit is one kind of limit of an LLM provider.
type llmLimit struct {
	flag, help, bucket string
	// meter is the meter that the bucket charges, or "" if the limit counts requests.
	meter  string
	period string
}

var (
	rpm  = llmLimit{"rpm", "requests per minute", "requests", "", "1m"}
	tpm  = llmLimit{"tpm", "tokens per minute", "tokens", llm.MeterTokens, "1m"}
	itpm = llmLimit{"itpm", "input tokens per minute", "input", llm.MeterInput, "1m"}
	otpm = llmLimit{"otpm", "output tokens per minute", "output", llm.MeterOutput, "1m"}
	rpd  = llmLimit{"rpd", "requests per day", "daily-requests", "", "24h"}
	tpd  = llmLimit{"tpd", "tokens per day", "daily-tokens", llm.MeterTokens, "24h"}
)

// capacity returns the bucket capacity (the burst) for a limit of n. For requests per minute it is one
// second's worth, because providers may enforce that limit by the second. For LLM tokens it is 90% of n,
// which leaves room for estimates that are too low.
func (l llmLimit) capacity(n int64) int64 {
	switch {
	case l == rpm:
		return max(n/60, 1)
	case l.meter != "":
		return n - n/10
	}
	return n
}

func flagNames(limits []llmLimit) (names []string) {
	for _, l := range limits {
		names = append(names, l.flag)
	}
	return names
}

func limitSyntax(limits []llmLimit) string { return strings.Join(flagNames(limits), "=N,") + "=N" }

// llmAccount is an LLM provider account, as the flags of "policy init" describe it.
type llmAccount struct {
	provider, pool string
	limits         []llmLimit
	// shared holds the limits of all models that no --model names, keyed by flag name such as "rpm".
	shared                   map[string]int64
	models                   []modelLimits
	moneyBudget, tokenBudget int64
}

// modelLimits are the limits that some models share.
type modelLimits struct {
	names  []string
	limits map[string]int64
}

// addModel parses one --model value, such as gpt-4o:rpm=500, and adds it to a.models.
func (a *llmAccount) addModel(text string) error {
	syntax := errors.New("expected NAME:" + limitSyntax(a.limits) + ", with each limit at most once and without separators in numbers")
	colon := strings.LastIndexByte(text, ':') // a name can have colons
	if colon < 0 {
		return syntax
	}
	m := modelLimits{limits: map[string]int64{}}
	for name := range strings.SplitSeq(text[:colon], ",") {
		name = strings.TrimSpace(name)
		if name == "" || slices.Contains(m.names, name) || slices.Contains(a.categories(), name) {
			return fmt.Errorf("the name %.128q is empty or already has limits", name)
		}
		m.names = append(m.names, name)
	}
	for part := range strings.SplitSeq(text[colon+1:], ",") {
		key, value, _ := strings.Cut(part, "=")
		key = strings.ToLower(strings.TrimSpace(key))
		if !slices.Contains(flagNames(a.limits), key) || m.limits[key] != 0 {
			return syntax
		}
		n, err := parseLimit(value)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		m.limits[key] = n
	}
	a.models = append(a.models, m)
	return nil
}

// groups returns the limits of each --model, followed by the shared limits of all other models, if any were
// given.
func (a *llmAccount) groups() []modelLimits {
	switch {
	case len(a.shared) == 0:
		return a.models
	case len(a.models) == 0:
		return []modelLimits{{limits: a.shared}}
	}
	return append(slices.Clone(a.models), modelLimits{[]string{llm.OtherModels}, a.shared})
}

func (a *llmAccount) categories() (names []string) {
	for _, m := range a.groups() {
		names = append(names, m.names...)
	}
	return names
}

func (a *llmAccount) policy() string {
	var b strings.Builder
	fmt.Fprintf(&b, `# For admitd proxy --provider %s. Each refill is a limit of the account.
pools:
- name: %s
  fairness: {unit: COST}  # tenants share tokens, by weight
  usage: {by: [model], meters: [cache_write, unpriced]}  # for admitctl usage; by: [model, user] tells a tenant's users apart
`, a.provider, yamlName(a.pool))
	if a.moneyBudget > 0 || a.tokenBudget > 0 {
		b.WriteString("  events: {}  # also when a tenant has spent 80% and 100% of a budget\n")
	}
	if len(a.models) > 0 {
		unlisted := "a model that is not listed has no limit"
		if len(a.shared) > 0 {
			unlisted = "models that are not listed count as " + llm.OtherModels
		}
		fmt.Fprintf(&b, "  categories:  # by model; %s\n", unlisted)
		for _, name := range a.categories() {
			fmt.Fprintf(&b, "    %s: default\n", yamlName(name))
		}
	}
	b.WriteString(`  buckets:
  # A burst is one second of requests and 90% of the tokens, which leaves room for estimates that are too low.
`)
	for _, m := range a.groups() {
		for _, l := range a.limits {
			if n := m.limits[l.flag]; n > 0 {
				b.WriteString(m.bucket(l, n))
			}
		}
	}
	if a.tokenBudget > 0 {
		fmt.Fprintf(&b, "  # Input and output tokens, for each tenant.\n  - {name: token-budget, scope: TENANT, capacity: %d, window: MONTH, meter: %s}\n",
			a.tokenBudget, llm.MeterTotal)
	}
	if a.moneyBudget > 0 {
		fmt.Fprintf(&b, "  # For each tenant. The proxy's configuration needs the price of each model.\n"+
			"  - {name: budget, scope: TENANT, money: %s, window: MONTH, meter: %s}\n", policy.Amount(a.moneyBudget, true), llm.MeterMoney)
	}
	return b.String() + weightsExample
}

const weightsExample = `  # To give a tenant a larger share:
  # tenants:
  #   overrides:
  #   - {id: acme, weight: 3}
`

var notInBucketName = regexp.MustCompile(`[^A-Za-z0-9._-]`)

func (m modelLimits) bucket(l llmLimit, n int64) string {
	name, counts, categories := l.bucket, "charge: PERMIT", ""
	if l.meter != "" {
		counts = "meter: " + l.meter
	}
	if len(m.names) > 0 {
		name = notInBucketName.ReplaceAllString(m.names[0], "-") + "." + name
		var quoted []string
		for _, model := range m.names {
			quoted = append(quoted, yamlName(model))
		}
		categories = ", categories: [" + strings.Join(quoted, ", ") + "]"
	}
	return fmt.Sprintf("  - {name: %s, scope: POOL, capacity: %d, refill: %d, period: %s, %s%s}\n",
		yamlName(name), l.capacity(n), n, l.period, counts, categories)
}

// callLimits are the limit flags of "policy init email". span is the provider's window. The bucket's period is
// slightly longer, because calls take varying times to reach the provider, and could otherwise arrive there closer
// together than the limit allows.
var callLimits = []struct{ flag, span, period string }{
	{"rps", "second", "1100ms"}, {"rpm", "minute", "61s"}, {"rph", "hour", "1h1s"}, {"rpd", "day", "24h1s"},
}

func emailPolicy(pool string, limits map[string]int64) string {
	var reserves []string
	for _, l := range callLimits {
		if n := limits[l.flag]; n > 1 {
			reserves = append(reserves, fmt.Sprintf("per-%s: %d", l.span, max(n/10, 1)))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, `# For admitd proxy. Tenants take turns, and requests with the category urgent go first.
pools:
- name: %s
  fairness: {unit: GRANT}
  usage: {}  # for admitctl usage
  lanes:
  - {name: urgent}  # for jobs, add account_throttling: true, so that a 429 does not put them behind bulk
  - {name: bulk, leave_tokens: {%s}}  # kept for urgent requests; remove it if you have none
  categories: {urgent: urgent, bulk: bulk}  # a request without a category is bulk
  buckets:
  # A period is a little longer than the provider's, because calls do not all take the same time to reach it.
`, yamlName(pool), strings.Join(reserves, ", "))
	for _, l := range callLimits {
		if n := limits[l.flag]; n > 0 {
			fmt.Fprintf(&b, "  - {name: per-%s, scope: POOL, capacity: %d, period: %s, sliding: true, charge: PERMIT}\n", l.span, n, l.period)
		}
	}
	return b.String() + weightsExample
}

var plainName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9._-]*$`)

// yamlName quotes a name that YAML could read as something else.
func yamlName(name string) string {
	if plainName.MatchString(name) && !slices.Contains([]string{"null", "true", "false"}, strings.ToLower(name)) {
		return name
	}
	return strconv.Quote(name)
}
