package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitd/internal/oidc"
)

const maxIssuers = 100

func bindOIDC(f *pflag.FlagSet, c *Proxy) {
	bindSection(f, "oidc-issuers", &issuerList{&c.Issuers})
	refuseEmpty(f, map[string]string{"oidc-issuers": "serve callers without a JWT"})
}

// refuseIssuerVariables rejects an issuer that is set in the environment. Unlike an unknown key or flag, an unknown
// variable is ignored, and the proxy would then serve callers without a JWT.
func refuseIssuerVariables(lookup func(string) (string, bool)) error {
	var wrong problems
	for _, key := range []string{"issuer", "audience", "tenant_claim", "user_claim"} {
		name := proxyForm.prefix + "OIDC_" + strings.ToUpper(key)
		if _, set := lookup(name); set {
			wrong.add(name, "is not a setting; unset it, and set %s in an item of oidc_issuers in the configuration file", key)
		}
	}
	return errors.Join(wrong...)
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
	return decodeList(node, l.into, form[oidc.Config]{bind: bindIssuer}.flags, oidc.Config{UserClaim: "sub"})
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
	if len(c.Issuers) > maxIssuers {
		wrong.add("oidc_issuers", "has %d issuers, the limit is %d", len(c.Issuers), maxIssuers)
		return
	}
	for i, issuer := range c.Issuers {
		at := fmt.Sprintf("oidc_issuers[%d].", i)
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
		if !admission.TenantID.Valid(rule.Tenant) {
			wrong.add(key+".tenant", "%.140q must be %s", rule.Tenant, admission.TenantID.Rule())
		}
	}
}
