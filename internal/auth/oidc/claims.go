package oidc

import (
	"fmt"
	"slices"
	"strings"
)

// Identity is whom a valid token names.
type Identity struct {
	User string
	// Tenants is empty only if the Config has no TenantClaim.
	Tenants []string
}

// ClaimError is a valid token that lacks a usable claim.
type ClaimError struct{ claim, want string }

func (e *ClaimError) Error() string {
	return fmt.Sprintf("the token's claim %q must %s; have the issuer add it", e.claim, e.want)
}

type claims map[string]any

func (c claims) identity(cfg *Config) (Identity, error) {
	var id Identity
	if id.User, _ = c.find(cfg.UserClaim).(string); id.User == "" {
		return Identity{}, &ClaimError{cfg.UserClaim, "be a string that names the user"}
	}
	// Some issuers let users type in any address, and some send the flag as a string.
	if verified := c["email_verified"]; cfg.UserClaim == "email" && (verified == false || verified == "false") {
		return Identity{}, &ClaimError{"email_verified", "be true"}
	}
	if cfg.TenantClaim == "" {
		return id, nil
	}
	if id.Tenants = names(c.find(cfg.TenantClaim)); len(id.Tenants) == 0 {
		return id, &ClaimError{cfg.TenantClaim, "be a string or a list of strings that names the tenant"}
	}
	return id, nil
}

// find tries the whole name before it descends at a dot, because a claim's name can be a URL.
func (c claims) find(name string) any {
	if value, found := c[name]; found {
		return value
	}
	outer, inner, _ := strings.Cut(name, ".")
	if nested, ok := c[outer].(map[string]any); ok {
		return claims(nested).find(inner)
	}
	return nil
}

// names returns the distinct strings of a list, or a lone one.
func names(claim any) (all []string) {
	list, ok := claim.([]any)
	if !ok {
		list = []any{claim}
	}
	for _, item := range list {
		if name, _ := item.(string); name != "" {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
