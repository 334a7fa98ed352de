package oidc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Identity is the user and the tenants that a verified JWT names.
type Identity struct {
	User string
	// Tenants is empty only if the Config has no TenantClaim.
	Tenants []string
}

// ClaimError means that a JWT is valid, but its claims are unusable or not accepted. Its message does not reveal
// the accepted values.
type ClaimError struct{ claim, want, fix string }

const askIssuer, askOperator = "have the issuer add it", "ask the proxy's operator for access"

func (e *ClaimError) Error() string {
	return fmt.Sprintf("the token's claim %q must %s; %s", e.claim, e.want, e.fix)
}

type claims map[string]any

// UnmarshalJSON keeps numbers as text, since two long IDs can round to the same float.
func (c *claims) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode((*map[string]any)(c))
}

// identity checks the claims against cfg, and returns the user and tenants. If Require or the tenant claim
// rejects the JWT, it returns the user along with the error, so that the caller can log it.
func (c claims) identity(cfg *Config) (id Identity, err error) {
	userClaim := cfg.UserClaim
	if user := c.find(userClaim); cfg.FallbackUserClaim != "" && (user == nil || user == "") {
		userClaim = cfg.FallbackUserClaim
	}
	id.User, _ = c.find(userClaim).(string)
	if id.User == "" {
		return Identity{}, &ClaimError{userClaim, "be a string that names the user", askIssuer}
	}
	// Reject an email address that is marked unverified if access depends on it, because some issuers let users
	// enter any address.
	trustsEmail := userClaim == "email" || cfg.Require["email"] != nil || (cfg.TenantClaim == "email" && len(cfg.Tenants) > 0)
	if trustsEmail && slices.Contains(c.values("email_verified"), "false") {
		return Identity{}, &ClaimError{"email_verified", "be true", askIssuer}
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Require)) {
		accepted := func(value string) bool { return slices.Contains(cfg.Require[name], value) }
		if !slices.ContainsFunc(c.values(name), accepted) {
			return id, &ClaimError{name, "have a value that the setting require lists", askOperator}
		}
	}
	id.Tenants, err = c.tenants(cfg)
	return id, err
}

func (c claims) tenants(cfg *Config) ([]string, error) {
	if cfg.TenantClaim == "" {
		return nil, nil
	}
	if len(cfg.Tenants) == 0 {
		all := names(c.find(cfg.TenantClaim))
		if len(all) == 0 {
			return nil, &ClaimError{cfg.TenantClaim, "be a string or a list of strings that names the tenant", askIssuer}
		}
		return all, nil
	}
	values := c.values(cfg.TenantClaim)
	for _, rule := range cfg.Tenants {
		if slices.Contains(values, rule.Value) {
			return []string{rule.Tenant}, nil
		}
	}
	return nil, &ClaimError{cfg.TenantClaim, "have a value that the setting tenants lists", askOperator}
}

// find returns the value of a possibly nested claim, or nil. It tries the whole name first, and then splits at
// each dot in turn, because a dot can also be part of a name: kubernetes.io.namespace is the claim "namespace"
// within "kubernetes.io".
func (c claims) find(name string) any {
	if value, found := c[name]; found {
		return value
	}
	for i, char := range name {
		if char != '.' {
			continue
		}
		if nested, ok := c[name[:i]].(map[string]any); ok {
			if value := claims(nested).find(name[i+1:]); value != nil {
				return value
			}
		}
	}
	return nil
}

// values returns a claim's strings, numbers and booleans as text. Issuers differ in which of them they quote.
func (c claims) values(name string) (all []string) {
	for _, item := range asList(c.find(name)) {
		switch item.(type) {
		case string, json.Number, bool:
			all = append(all, fmt.Sprint(item))
		}
	}
	return all
}

func asList(claim any) []any {
	if list, ok := claim.([]any); ok {
		return list
	}
	return []any{claim}
}

// names returns the distinct non-empty strings, sorted, of a claim that is a string or a list.
func names(claim any) (all []string) {
	for _, item := range asList(claim) {
		if name, _ := item.(string); name != "" {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
