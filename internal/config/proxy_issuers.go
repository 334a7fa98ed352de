package config

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/auth/oidc"
)

const maxIssuers = 100

func defaultIssuer() oidc.Config { return oidc.Config{UserClaim: "sub"} }

func bindOIDC(f *pflag.FlagSet, c *Proxy) {
	f.StringVar(&c.issuer.Issuer, "oidc-issuer", c.issuer.Issuer, "URL of an OpenID Connect issuer whose JWTs callers may send in place of an API key")
	f.StringVar(&c.issuer.Audience, "oidc-audience", c.issuer.Audience, "value that a JWT's claim aud must have; required with --oidc-issuer")
	f.StringVar(&c.issuer.TenantClaim, "oidc-tenant-claim", c.issuer.TenantClaim, "claim with a JWT's tenant, or a list of its tenants such as groups (default: the route's --tenant)")
	f.StringVar(&c.issuer.UserClaim, "oidc-user-claim", c.issuer.UserClaim, "claim that names a JWT's user")
	bindSection(f, "oidc-issuers", &issuerList{&c.Issuers})
	refuseEmpty(f, map[string]string{
		"oidc-issuers":      "serve callers without a JWT",
		"oidc-issuer":       "serve callers without a JWT",
		"oidc-tenant-claim": "let every user act for the route's tenant",
	})
}

// adoptTopLevelIssuer makes the top-level oidc_issuer, if set, the only item of Issuers, unless the file has an
// oidc_issuers list. That issuer has no name, so its users are identified as oidc:USER.
func (c *Proxy) adoptTopLevelIssuer() {
	c.listsIssuers = len(c.Issuers) > 0
	if c.listsIssuers || c.issuer.Issuer == "" {
		return
	}
	c.issuer.AllowAnyToken = true
	c.Issuers, c.issuer = []oidc.Config{c.issuer}, defaultIssuer()
	c.warnings = append(c.warnings, "oidc_issuer accepts any token that its issuer signs for the audience, so at a shared issuer another "+
		"organization can get a budget; move it to oidc_issuers with require or tenants, and without a name, which keeps its users' budgets")
}

// bindIssuer defines the keys of an item of oidc_issuers.
func bindIssuer(f *pflag.FlagSet, c *oidc.Config) {
	for name, field := range map[string]*string{
		"name": &c.Name, "issuer": &c.Issuer, "audience": &c.Audience, "jwks-url": &c.JWKSURL, "jwks-file": &c.JWKSFile,
		"user-claim": &c.UserClaim, "fallback-user-claim": &c.FallbackUserClaim, "tenant-claim": &c.TenantClaim,
	} {
		f.StringVar(field, name, *field, "")
	}
	f.BoolVar(&c.AllowAnyToken, "allow-any-token", false, "")
	bindSection(f, "require", &claimTable{&c.Require})
	bindSection(f, "tenants", &tenantRuleList{&c.Tenants})
	refuseEmpty(f, map[string]string{
		"name":         "give the issuer's users other budgets",
		"require":      "accept any claims",
		"tenants":      "make each value of the claim a tenant",
		"tenant-claim": "let every user act for the route's tenant",
	})
}

type issuerList struct{ into *[]oidc.Config }

func (l *issuerList) decode(node *yaml.Node) error {
	if len(node.Content) == 0 {
		return fmt.Errorf("line %d: oidc_issuers: expected a list of at least one issuer", node.Line)
	}
	return decodeList(node, l.into, form[oidc.Config]{bind: bindIssuer}.flags, defaultIssuer())
}

type tenantRuleList struct{ into *[]oidc.TenantRule }

func (l *tenantRuleList) decode(node *yaml.Node) error {
	if node.Kind != yaml.SequenceNode || len(node.Content) == 0 { // must be a list: the order matters, and Helm sorts the keys of a mapping
		return fmt.Errorf("line %d: tenants: expected a list such as [{value: Search Team, tenant: search}]", node.Line)
	}
	return decodeList(node, l.into, func(r *oidc.TenantRule) *pflag.FlagSet {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		f.StringVar(&r.Value, "value", "", "")
		f.StringVar(&r.Tenant, "tenant", "", "")
		return f
	}, oidc.TenantRule{})
}

type claimTable struct{ into *map[string][]string }

func (t *claimTable) decode(node *yaml.Node) (err error) {
	const example = "repository_owner: acme"
	if node.Kind != yaml.MappingNode || len(node.Content) == 0 {
		return fmt.Errorf("line %d: require: expected at least one claim, such as {%s}", node.Line, example)
	}
	*t.into, err = decodeTable(node, example, decodeClaimValues)
	return err
}

func decodeClaimValues(claim, node *yaml.Node) (values []string, _ error) {
	items := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode && len(node.Content) > 0 {
		items = node.Content
	}
	for _, item := range items {
		if item.Kind != yaml.ScalarNode || item.Tag == "!!null" || item.Value == "" {
			return nil, fmt.Errorf("line %d: require: %.60q needs a value or a list of values; name a nested claim with dots", claim.Line, claim.Value)
		}
		values = append(values, item.Value)
	}
	return values, nil
}

func (c Proxy) checkOIDC(wrong *problems) {
	switch {
	case reflect.DeepEqual(c.issuer, defaultIssuer()):
	case c.listsIssuers:
		wrong.add("oidc_issuers", "cannot be combined with oidc_issuer, oidc_audience, oidc_tenant_claim or oidc_user_claim; move those to an item without a name, which keeps its users' budgets")
	default:
		wrong.add("oidc_issuer", "is required with oidc_audience, oidc_tenant_claim or oidc_user_claim")
	}
	if len(c.Issuers) > maxIssuers {
		wrong.add("oidc_issuers", "has %d issuers, the limit is %d", len(c.Issuers), maxIssuers)
		return
	}
	for i, issuer := range c.Issuers {
		at := "oidc_"
		if c.listsIssuers {
			at = fmt.Sprintf("oidc_issuers[%d].", i)
		}
		checkDistinctIssuer(wrong, at, issuer, c.Issuers[:i])
		checkKeySource(wrong, at, issuer)
		c.checkClaims(wrong, at, issuer)
		checkTenantRules(wrong, at, issuer.Tenants)
	}
}

func checkDistinctIssuer(wrong *problems, at string, issuer oidc.Config, earlier []oidc.Config) {
	if issuer.Name != "" && !keyName.MatchString(issuer.Name) {
		wrong.add(at+"name", "is %.80q, must be up to 64 letters, digits, dots, dashes or underscores", issuer.Name)
	}
	if i := slices.IndexFunc(earlier, func(e oidc.Config) bool { return e.Name == issuer.Name }); i >= 0 {
		wrong.add(at+"name", "is %.80q as in oidc_issuers[%d], so their users would share budgets; give the new issuer its own name", issuer.Name, i)
	}
	if i := slices.IndexFunc(earlier, func(e oidc.Config) bool { return e.Issuer == issuer.Issuer }); i >= 0 {
		wrong.add(at+"issuer", "repeats oidc_issuers[%d]; use one item, with several values in require or tenants", i)
	}
}

func checkKeySource(wrong *problems, at string, issuer oidc.Config) {
	switch {
	case issuer.Issuer == "":
		wrong.add(at+"issuer", "is required; set it to the tokens' claim iss")
	case issuer.JWKSURL != "" && issuer.JWKSFile != "":
		wrong.add(at+"jwks_url", "cannot be combined with jwks_file; remove one")
	case issuer.JWKSURL != "":
		if err := oidc.CheckKeysURL(issuer.JWKSURL); err != nil {
			wrong.add(at+"jwks_url", "%w", err)
		}
	case issuer.JWKSFile == "":
		if err := oidc.CheckIssuer(issuer.Issuer); err != nil {
			wrong.add(at+"issuer", "%w", err)
		}
	}
}

func (c Proxy) checkClaims(wrong *problems, at string, issuer oidc.Config) {
	if issuer.Audience == "" {
		wrong.add(at+"audience", "is required, or a token for any other application would pass; set it to the tokens' claim aud")
	}
	if issuer.UserClaim == "" {
		wrong.add(at+"user_claim", "is empty, must be a claim such as sub or email")
	}
	switch {
	case issuer.TenantClaim != "":
	case len(issuer.Tenants) > 0:
		wrong.add(at+"tenant_claim", "is required with tenants, such as groups")
	case c.hasRouteWithoutTenant():
		wrong.add(at+"tenant_claim", "is required, such as groups, unless every route has a tenant")
	}
	if len(issuer.Require) == 0 && len(issuer.Tenants) == 0 && !issuer.AllowAnyToken {
		wrong.add(at+"require", "is missing, so any token of the issuer would get a budget; set require or tenants, or allow_any_token if it signs only for your own callers")
	}
}

func checkTenantRules(wrong *problems, at string, rules []oidc.TenantRule) {
	seen := map[string]bool{}
	for i, rule := range rules {
		key := fmt.Sprintf("%stenants[%d]", at, i)
		if rule.Value == "" || seen[rule.Value] {
			wrong.add(key+".value", "is %.140q, must be a value of the tenant claim, and be given once", rule.Value)
		}
		seen[rule.Value] = true
		if !admission.ValidID(rule.Tenant) {
			wrong.add(key+".tenant", "%.140q must be %s", rule.Tenant, admission.IDRule)
		}
	}
}
