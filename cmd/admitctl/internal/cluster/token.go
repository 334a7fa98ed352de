package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/internal/input"
)

func (a *app) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Manage bearer tokens and the roles of client certificates",
	}
	cmd.AddCommand(a.tokenNewCommand(), a.tokenListCommand(), a.tokenRevokeCommand())
	return cli.Group(cmd)
}

func (a *app) tokenNewCommand() *cobra.Command {
	var (
		file, expires string
		entry         tokens.Entry
		p             access.Permissions
	)
	cmd := &cobra.Command{
		Use:   "new NAME",
		Short: "Create a bearer token, or give a client certificate a role",
		Long: `Create a bearer token and print it. It cannot be shown again. Its name, SHA-256
hash and role are appended to --file, which is created if needed; use that file
as each node's tokens_file. Nodes reload it within 5 seconds.

Roles:
  worker      acquire, renew, release, schedule and claim for its tenants
  dispatcher  the same for all tenants
  billing     the same in its pools, and set their tenants' plans, limits and
              billing periods
  producer    schedule, cancel and look up jobs, but not claim or finish them
  reader      read only, including policy diff
  operator    read, and redrive, purge, cancel, run now, pause, resume, revoke
              and delete; not change the policy or the cluster
  metrics     /metrics only
  admin       everything

Without --role, the credential gets the role and scope that NAME already has in
the file, but not its expiry. A new name needs --role.

With --certificate, no token is created: the role applies to client certificates
named NAME (a common name or URI). The name '*' covers all unlisted certificates,
which are otherwise refused.`,
		Example: `  admitctl token new mailer --role worker --pool email --tenant acme --expires 90d
  admitctl token new grafana --certificate --role reader`,
		Args: cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&file, "file", "tokens", "`file` to append the credential to (the nodes' tokens_file)")
	flags.StringVar((*string)(&p.Role), "role", "", "`role`: "+access.RoleNames)
	flags.StringArrayVar((*[]string)(&p.Pools), "pool", nil, "limit the credential to this `pool`; repeatable")
	flags.StringArrayVar((*[]string)(&p.Tenants), "tenant", nil, "limit the credential to this `tenant`; repeatable")
	flags.StringArrayVar((*[]string)(&p.Categories), "category", nil, "limit the credential to this `category`; repeatable")
	flags.BoolVar(&p.PoolFeedback, "pool-feedback", false, "let a worker's releases pause and drain shared buckets: POOL, and KEY with all_tenants")
	flags.StringVar(&expires, "expires", "", "`lifetime` such as 90d or 12h, or an RFC 3339 time (default: never)")
	flags.BoolVar(&entry.Certificate, "certificate", false, "register the client certificate NAME instead of creating a token")
	var roles []string
	for _, role := range access.Roles() {
		roles = append(roles, string(role))
	}
	cli.Complete(cmd, "role", roles...)
	cmd.RunE = a.Does(func(ctx context.Context, _ *cobra.Command, args []string) (err error) {
		entry.Name = args[0]
		// An empty value, as from an unset variable, must not mean the previous role or no expiry.
		if flags.Changed("role") && p.Role == "" {
			return &cli.UsageError{Problem: "--role is empty: use one of " + strings.Join(roles, ", ")}
		}
		if flags.Changed("expires") {
			if entry.Expires, err = parseExpiry(expires, time.Now()); err != nil {
				return err
			}
		}
		if p.Role != "" || p.Scoped() || p.PoolFeedback {
			entry.Permissions = &p
		}
		return a.addCredential(ctx, file, &entry)
	})
	return cmd
}

func (a *app) addCredential(ctx context.Context, file string, e *tokens.Entry) error {
	if err := e.Validate(); err != nil {
		return &cli.UsageError{Problem: err.Error()}
	}
	var token string
	if !e.Certificate {
		token = tokens.New()
		e.Hash = tokens.Hash(token)
	}
	hasRole := e.Permissions != nil
	_, err := a.editTokens(ctx, file, hasRole, func(text string) (_ string, err error) {
		if !hasRole {
			if e.Permissions, err = inheritedRole(file, text, e.Name); err != nil {
				return "", err
			}
		}
		return tokens.Add(file, text, e)
	})
	if !hasRole && errors.Is(err, fs.ErrNotExist) {
		return missingRole(e.Name)
	}
	if err != nil {
		return err
	}
	if !hasRole {
		a.Say("%s keeps its role: %s", e.Name, strings.Join(append([]string{string(e.Permissions.Role)}, e.ScopeFields()...), " "))
	}
	if e.Certificate {
		a.Say("registered certificate %s", e.Name)
		return nil
	}
	if _, err := fmt.Fprintln(a.Stdout, token); err != nil {
		return fmt.Errorf("token %s was added but not printed; revoke it: %w", e.ID(), err)
	}
	return nil
}

// inheritedRole returns the permissions that name already has in a tokens file, or an error if it has no
// role. Expired bearer tokens count, because a new one often replaces them.
func inheritedRole(file, text, name string) (*access.Permissions, error) {
	set, err := tokens.Parse(file, text)
	if err != nil {
		return nil, err
	}
	var p *access.Permissions
	found := false
	for _, e := range set.Entries() {
		if e.Name != name || e.Revoked {
			continue
		}
		if found && !p.Equal(e.Permissions) {
			return nil, &cli.UsageError{Problem: fmt.Sprintf("%s has different roles or scopes in %s: give --role and the scope", name, file)}
		}
		p, found = cmp.Or(p, e.Permissions), true
	}
	if p == nil {
		return nil, missingRole(name)
	}
	return p, nil
}

func missingRole(name string) error {
	return &cli.UsageError{Problem: name + " needs --role: " + access.RoleNames}
}

// parseExpiry parses --expires: a lifetime such as 90d or 12h, or an RFC 3339 time. The result must
// be in the future.
func parseExpiry(text string, now time.Time) (time.Time, error) {
	var at time.Time
	if d, err := input.Duration(text); err == nil {
		at = now.UTC().Add(d)
	} else if t, err := time.Parse(time.RFC3339, text); err == nil {
		at = t
	}
	at = at.Truncate(time.Second)
	if !at.After(now) {
		return at, &cli.UsageError{Problem: fmt.Sprintf("invalid --expires %q: use a lifetime such as 90d or 12h, or a future RFC 3339 time", text)}
	}
	return at, nil
}
