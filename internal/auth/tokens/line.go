package tokens

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/admitd/admit/internal/auth/access"
)

const (
	hashPrefix = "sha256:"
	// maxValueBytes is the maximum length of a certificate name, pool, tenant or category.
	maxValueBytes = 512
	// maxScope limits the names in each scope, because the list is searched on every call.
	maxScope = 256
)

var validName = regexp.MustCompile(`^[A-Za-z0-9._@/-]{1,128}$`)

// Validate returns an error if the entry's name, expiry, role or scopes are invalid.
func (e *Entry) Validate() error {
	switch {
	case e.Certificate && !validValue(e.Name):
		return fmt.Errorf("invalid certificate name %s: use 1 to %d bytes of text without control characters", quoteUnlessSecret(e.Name), maxValueBytes)
	case !e.Certificate && !validName.MatchString(e.Name):
		return fmt.Errorf("invalid name %s: use up to 128 letters, digits and ._@/-", quoteUnlessSecret(e.Name))
	case e.Expires.UTC().Year() > 9999 || e.Expires.UTC().Year() < 1:
		return errors.New("the expiry is out of range: use a time before the year 10000")
	case e.Permissions == nil:
		return nil
	}
	p := e.Permissions
	if p.Role == "" {
		return errors.New("a pool, tenant, category or pool feedback needs a role: add one")
	}
	if err := checkRole(p.Role); err != nil {
		return err
	}
	return errors.Join(checkScope("pool", p.Pools), checkScope("tenant", p.Tenants), checkScope("category", p.Categories), p.Validate())
}

// checkRole rejects an unknown role. Unlike Permissions.Validate, it does not quote a value that
// may be a misplaced bearer token.
func checkRole(role access.Role) error {
	if !slices.Contains(access.Roles(), role) {
		return fmt.Errorf("unknown role %s: use %s", quoteUnlessSecret(string(role)), access.RoleNames)
	}
	return nil
}

func checkScope(key string, scope access.Scope) error {
	if len(scope) > maxScope {
		return fmt.Errorf("%s is given %d times: the limit is %d", key, len(scope), maxScope)
	}
	for _, name := range scope {
		if !validValue(name) || strings.ContainsAny(name, " ,*") {
			return fmt.Errorf("invalid %s %s: give one exact name, without spaces, commas or wildcards, and repeat the option for more", key, quoteUnlessSecret(name))
		}
	}
	return nil
}

func validValue(s string) bool {
	return s != "" && len(s) <= maxValueBytes && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// quoteUnlessSecret quotes text for an error message, or returns a placeholder if text could be a misplaced
// bearer token.
func quoteUnlessSecret(text string) string {
	if len(text) > 30 || strings.Contains(text, prefix) {
		return "(not shown, as it may be a secret)"
	}
	return strconv.Quote(text)
}

// String returns the entry's line, without a line ending.
func (e *Entry) String() string {
	fields := []string{quote(e.Name), hashPrefix + hex.EncodeToString(e.Hash[:])}
	if e.Certificate {
		fields[1] = "cert"
	}
	if e.Revoked {
		fields = append(fields, "revoked")
	}
	if e.Permissions != nil {
		fields = append(fields, "role="+string(e.Permissions.Role))
	}
	fields = append(fields, e.ScopeFields()...)
	if !e.Expires.IsZero() {
		fields = append(fields, "expires="+e.Expires.UTC().Format(time.RFC3339Nano))
	}
	return strings.Join(fields, " ")
}

// ScopeFields returns the entry's scopes in the syntax of the file, such as pool=email.
func (e *Entry) ScopeFields() []string {
	p := e.Permissions
	if p == nil {
		return nil
	}
	var fields []string
	add := func(key string, scope access.Scope) {
		for _, name := range scope {
			fields = append(fields, key+"="+quote(name))
		}
	}
	add("pool", p.Pools)
	add("tenant", p.Tenants)
	add("category", p.Categories)
	if p.PoolFeedback {
		fields = append(fields, "pool_feedback=true")
	}
	return fields
}

// quote adds quotes to text that Parse might not read back without them.
func quote(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r == ' ' || r == '"' || r == '#' || !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

// cutValue splits off the first word or double-quoted string of text.
func cutValue(text string) (value, rest string, err error) {
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexFunc(text, unicode.IsSpace)
		if end < 0 {
			return text, "", nil
		}
		return text[:end], strings.TrimSpace(text[end:]), nil
	}
	quoted, err := strconv.QuotedPrefix(text)
	after := text[len(quoted):]
	rest = strings.TrimSpace(after)
	if err != nil || (rest != "" && rest == after) {
		return "", "", errors.New(`invalid quoting: end the value with " and a space, and write \" and \\ inside it`)
	}
	value, err = strconv.Unquote(quoted)
	return value, rest, err
}

// parseLine parses one entry. The line must be trimmed, and not be blank or a comment.
func parseLine(line string) (*Entry, error) {
	name, rest, err := cutValue(line)
	if err != nil {
		return nil, err
	}
	kind, rest, err := cutValue(rest)
	if err != nil || kind == "" {
		return nil, fmt.Errorf("expected a name and %sHASH, or a name and cert", hashPrefix)
	}
	e := &Entry{Name: name, Certificate: kind == "cert"}
	if !e.Certificate {
		text, ok := strings.CutPrefix(kind, hashPrefix)
		sum, err := hex.DecodeString(text)
		if !ok || err != nil || len(sum) != sha256.Size {
			return nil, fmt.Errorf("the second field must be %s followed by %d hex digits, or cert", hashPrefix, 2*sha256.Size)
		}
		e.Hash = [sha256.Size]byte(sum)
	}
	if rest == "revoked" {
		if !e.Certificate {
			return nil, errors.New("only a certificate can be marked revoked: delete the line to revoke a token")
		}
		e.Revoked = true
	} else if err := e.parseOptions(rest); err != nil {
		return nil, err
	}
	return e, e.Validate()
}

func (e *Entry) parseOptions(text string) error {
	var p access.Permissions
	seen := map[string]bool{}
	for text != "" {
		key, rest, ok := strings.Cut(text, "=")
		if !ok || strings.ContainsFunc(key, unicode.IsSpace) {
			return fmt.Errorf("expected KEY=VALUE, got %s: put comments on their own line, and revoked alone after cert", quoteUnlessSecret(strings.Fields(text)[0]))
		}
		value, rest, err := cutValue(rest)
		if err != nil {
			return err
		}
		if seen[key] && (key == "role" || key == "pool_feedback" || key == "expires") {
			return fmt.Errorf("%s is given twice: remove one", key)
		}
		if err := e.setOption(&p, key, value); err != nil {
			return err
		}
		seen[key], text = true, rest
	}
	if p.Role != "" || p.Scoped() || seen["pool_feedback"] {
		e.Permissions = &p
	}
	return nil
}

func (e *Entry) setOption(p *access.Permissions, key, value string) error {
	switch key {
	case "role":
		p.Role = access.Role(value)
		return checkRole(p.Role)
	case "pool":
		p.Pools = append(p.Pools, value)
	case "tenant":
		p.Tenants = append(p.Tenants, value)
	case "category":
		p.Categories = append(p.Categories, value)
	case "pool_feedback":
		if value != "true" && value != "false" {
			return fmt.Errorf("invalid pool_feedback %s: use true or false", quoteUnlessSecret(value))
		}
		p.PoolFeedback = value == "true"
	case "expires":
		at, err := time.Parse(time.RFC3339, value)
		// The zero time would mean that the entry never expires.
		if err != nil || at.IsZero() {
			return fmt.Errorf("invalid expires %s: use an RFC 3339 time, such as 2030-01-31T00:00:00Z", quoteUnlessSecret(value))
		}
		e.Expires = at
	default:
		return fmt.Errorf("unknown key %s: use role, pool, tenant, category, pool_feedback or expires", quoteUnlessSecret(key))
	}
	return nil
}
