package main

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
)

// welcome returns the startup message: the node's addresses, and example commands that work with
// its policy.
func welcome(ctx context.Context, n *node.Node, cfg config.Config, onTerminal bool) string {
	var b strings.Builder
	scheme := "http"
	if cfg.TLSCert != "" {
		scheme = "https"
	}
	p, revision := n.Policy()
	fmt.Fprintf(&b, "\nadmitd is ready: gRPC on %s, metrics on %s://%s/metrics\n", n.GRPCAddr(), scheme, n.HTTPAddr())
	if cfg.Clustered() {
		b.WriteString(membershipText(ctx, n))
	}
	fmt.Fprintf(&b, "data in %s, policy revision %d. Try next%s:\n\n", cfg.Data, revision, credentials(cfg))
	ctl := admitctl(n.GRPCAddr())
	if cfg.Clustered() {
		fmt.Fprintf(&b, "  %s cluster status\n", ctl)
	}
	if len(p.Pools) == 0 {
		fmt.Fprintf(&b, "  %s policy apply FILE\n\n", ctl)
		return b.String()
	}
	pool := p.Pools[0].Name
	fmt.Fprintf(&b, "  %s acquire %s --tenant acme\n", ctl, pool)
	fmt.Fprintf(&b, "  %s health %s\n", ctl, pool)
	fmt.Fprintf(&b, "  %s explain %s --tenant acme\n", ctl, pool)
	fmt.Fprintf(&b, "  %s shed %s\n", ctl, pool)
	fmt.Fprintf(&b, "  %s top %s --once\n", ctl, pool)
	if cfg.TLSCert == "" {
		fmt.Fprintf(&b, "  grpcurl -plaintext -d '{\"pool\":%q,\"tenant\":\"acme\"}' %s admit.v1.AdmissionService/Acquire\n", pool, n.GRPCAddr())
	}
	fmt.Fprintf(&b, "\nWeb UI: %s\n\n", webUILink(scheme, n.HTTPAddr(), n.AdminToken(), onTerminal))
	return b.String()
}

// membershipText describes the node's membership: its ID, the cluster's size and the leader.
func membershipText(ctx context.Context, n *node.Node) string {
	members, err := n.Members(ctx)
	if err != nil {
		return fmt.Sprintf("member %s of a cluster\n", n.NodeID())
	}
	leader := "no node yet"
	for _, m := range members {
		if m.Leader {
			leader = m.NodeID
		}
	}
	return fmt.Sprintf("member %s of a cluster of %d, led by %s\n", n.NodeID(), len(members), leader)
}

// credentials names the TLS and authentication flags to add to the example commands.
func credentials(cfg config.Config) string {
	switch {
	case cfg.TLSCert == "":
		return ""
	case cfg.TokensFile != "":
		return ", with --ca-cert and --token-file"
	}
	return ", with --ca-cert"
}

// admitctl returns the start of an admitctl command line that reaches the node at addr.
func admitctl(addr string) string {
	cmd := "admitctl"
	if exe, err := os.Executable(); err == nil && strings.Contains(exe, "go-build") {
		cmd = "go run ./cmd/admitctl" // this process was started with go run too
	}
	if addr != config.DefaultConfig().GRPCAddr {
		cmd += " --addr " + addr
	}
	return cmd
}

// tokenFlag returns the flag with which admitctl sends a node's admin token, or "" if gRPC needs none.
func tokenFlag(token *node.AdminToken) string {
	switch {
	case token == nil || !token.Required:
		return ""
	case strings.Contains(token.File, " "):
		return fmt.Sprintf(" --token-file %q", token.File)
	}
	return " --token-file " + token.File
}

// webUILink returns the address of the web UI, with the admin token that signs the user in. The token is
// included only on a terminal, because other output often goes to a log that more people can read.
func webUILink(scheme, addr string, token *node.AdminToken, onTerminal bool) string {
	// A node in a container listens on every address, which a browser cannot open.
	if at, err := netip.ParseAddrPort(addr); err == nil && at.Addr().IsUnspecified() {
		addr = fmt.Sprintf("127.0.0.1:%d", at.Port())
	}
	link := scheme + "://" + addr + "/"
	switch {
	case token == nil:
		return link
	case onTerminal:
		return link + "#token=" + url.QueryEscape(token.Secret)
	}
	return link + " with the admin token in " + token.File
}
