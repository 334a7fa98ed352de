package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	"github.com/admitd/admit/internal/input"
)

const maxTargets, maxModels = 64, 1000

var disconnectModes = []string{proxy.DisconnectAuto, proxy.DisconnectCancel, proxy.DisconnectFinish}

type targetList struct{ into *[]proxy.Target }

func (l *targetList) decode(node *yaml.Node) error {
	for _, item := range node.Content {
		if node.Kind == yaml.SequenceNode && item.Kind == yaml.ScalarNode {
			return fmt.Errorf(`line %d: expected a target such as {url: "http://127.0.0.1:8080"}`, item.Line)
		}
	}
	return decodeList(node, l.into, func(t *proxy.Target) *pflag.FlagSet {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		for name, field := range map[string]*string{
			"url": &t.URL, "target-model": &t.Model, "provider-key-file": &t.ProviderKeyFile, "provider-key-header": &t.ProviderKeyHeader,
			"prices-prefix": &t.PricesPrefix, "on-disconnect": &t.OnDisconnect,
		} {
			f.StringVar(field, name, "", "")
		}
		input.EnumFlag(f.Lookup("on-disconnect"), disconnectModes...)
		f.IntVar(&t.Priority, "priority", 0, "")
		f.IntVar(&t.MaxCalls, "max-calls", 0, "")
		f.DurationVar(&t.IdleTimeout, "idle-timeout", 0, "")
		f.BoolVar(&t.SelfHosted, "self-hosted", false, "")
		refuseEmpty(f, map[string]string{
			"provider-key-file": "send the route's key to this target", "max-calls": "send it any number of calls",
			"idle-timeout": "let its calls hang until target_timeout",
		})
		return f
	}, proxy.Target{})
}

func checkTargets(wrong *problems, at string, r proxy.Route) {
	switch err := checkTarget(r.Target); {
	case len(r.Targets) == 0 && err != nil:
		wrong.add(at+"target", "%w", err)
	case len(r.Targets) > 0 && r.Target != "":
		wrong.add(at+"target", "cannot be combined with targets; add it to that list as {url: ...}")
	case len(r.Targets) > maxTargets:
		wrong.add(at+"targets", "has %d targets, the limit is %d", len(r.Targets), maxTargets)
	}
	checkDisconnect(wrong, at, r.OnDisconnect)
	for i, t := range r.Targets {
		key := fmt.Sprintf("%stargets[%d].", at, i)
		if err := checkTarget(t.URL); err != nil {
			wrong.add(key+"url", "%w", err)
		}
		checkDisconnect(wrong, key, t.OnDisconnect)
		between(wrong, key+"priority", t.Priority, 0, 1000)
		between(wrong, key+"max_calls", t.MaxCalls, 0, 1_000_000)
		between(wrong, key+"idle_timeout", t.IdleTimeout, 0, 24*time.Hour)
		checkHeaderName(wrong, key+"provider_key_header", t.ProviderKeyHeader)
	}
	if r.Provider == "generic" && (len(r.Models) > 0 || slices.ContainsFunc(r.AllTargets(), func(t proxy.Target) bool { return t.Model != "" })) {
		wrong.add(at+"provider", "is generic, which knows no models; use openai, anthropic or gemini with models or target_model")
	}
}

func checkDisconnect(wrong *problems, at, mode string) {
	if mode != "" && !slices.Contains(disconnectModes, mode) {
		wrong.add(at+"on_disconnect", "is %.60q, must be one of %s", mode, strings.Join(disconnectModes, ", "))
	}
}

// checkReachable rejects a route that an earlier route with the same path would shadow, or whose
// tenant differs from that route's. It also validates the route's list of models.
func checkReachable(wrong *problems, at string, r proxy.Route, earlier []proxy.Route) {
	if len(r.Models) > maxModels || slices.Contains(r.Models, "") {
		wrong.add(at+"models", "must have at most %d names or patterns, none of them empty", maxModels)
		return
	}
	for _, other := range earlier {
		taken := slices.IndexFunc(r.Models, other.NamesModel)
		switch {
		case strings.TrimSuffix(other.Path, "/") != strings.TrimSuffix(r.Path, "/"):
			continue
		case len(other.Models)+len(r.Models) == 0:
			wrong.add(at+"path", "%q belongs to an earlier route; give each route its own, or its own models", r.Path)
		case taken >= 0:
			wrong.add(at+"models", "%.128q belongs to an earlier route; put the narrower route first, or list both servers in one route's targets", r.Models[taken])
		case other.Tenant != r.Tenant:
			wrong.add(at+"tenant", "is %.128q, must be %.128q as in the earlier route with this path", r.Tenant, other.Tenant)
		default:
			continue
		}
		return
	}
}
