package cluster

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/internal/auth/tokens"
)

// credential is an entry of the tokens file in machine-readable output.
type credential struct {
	Name         string   `json:"name" yaml:"name"`
	Kind         string   `json:"kind" yaml:"kind"`
	ID           string   `json:"id,omitempty" yaml:"id,omitempty"`
	Status       string   `json:"status" yaml:"status"`
	Role         string   `json:"role,omitempty" yaml:"role,omitempty"`
	Pools        []string `json:"pools,omitempty" yaml:"pools,omitempty"`
	Tenants      []string `json:"tenants,omitempty" yaml:"tenants,omitempty"`
	Categories   []string `json:"categories,omitempty" yaml:"categories,omitempty"`
	PoolFeedback bool     `json:"pool_feedback,omitempty" yaml:"pool_feedback,omitempty"`
	Expires      string   `json:"expires,omitempty" yaml:"expires,omitempty"`

	scope string
}

func describeCredential(e *tokens.Entry, now time.Time) credential {
	c := credential{Name: e.Name, Kind: "token", ID: e.ID(), Status: "active", Role: string(access.Admin), scope: strings.Join(e.ScopeFields(), " ")}
	if e.Certificate {
		c.Kind = "certificate"
	}
	if p := e.Permissions; p != nil {
		c.Role, c.Pools, c.Tenants, c.Categories, c.PoolFeedback = string(p.Role), p.Pools, p.Tenants, p.Categories, p.PoolFeedback
	}
	if !e.Expires.IsZero() {
		c.Expires = e.Expires.UTC().Format(time.RFC3339)
	}
	switch {
	case e.Revoked:
		c.Status, c.Role = "revoked", ""
	case !e.Active(now):
		c.Status = "expired"
	}
	return c
}

func (a *app) tokenListCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the credentials in a tokens file",
		Long:    "List the tokens and client certificates in --file. A token's ID is the start of its hash.",
		Example: "  admitctl token list --file tokens",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().StringVar(&file, "file", "tokens", "`file` to read (the nodes' tokens_file)")
	cmd.RunE = a.Does(func(context.Context, *cobra.Command, []string) error {
		set, err := tokens.Load(file)
		if err != nil {
			return err
		}
		list, now := []credential{}, time.Now()
		for _, e := range set.Entries() {
			list = append(list, describeCredential(e, now))
		}
		if names := set.WithoutRole(now); len(names) > 0 {
			a.Say("warning: administrators for lack of a role: %s", strings.Join(names, ", "))
		}
		return a.printCredentials(list)
	})
	return cmd
}

func (a *app) printCredentials(list []credential) error {
	doc := map[string][]credential{"credentials": list}
	switch a.Output {
	case cli.OutputJSON:
		enc := json.NewEncoder(cli.JSONWriter(a.Stdout))
		enc.SetIndent("", "  ")
		return enc.Encode(doc)
	case cli.OutputYAML:
		return cli.WriteYAML(a.Stdout, doc, 2)
	}
	cli.Table(a.Stdout, "NAME KIND ID STATUS ROLE EXPIRES SCOPE", func(row func(...any)) {
		for _, c := range list {
			row(c.Name, c.Kind, c.ID, c.Status, c.Role, c.Expires, c.scope)
		}
	})
	return nil
}
