package proxy

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/internal/proxy/provider"
)

// This file answers GET /v1/models with the models that the caller may use.

const (
	maxModelListBytes = 8 << 20
	// modelListTimeout is how long each route's targets may delay a merged list.
	modelListTimeout = 5 * time.Second
)

// usableModels returns a test of whether the route would admit the caller's calls to a model, now or after a wait.
func (x *exchange) usableModels(r *route) func(model string) bool {
	p, refused := r.policy()
	blocked := map[string]bool{}
	return func(model string) bool {
		trial := x.on(r)
		trial.call.Kind, trial.call.BodyModel = provider.Counted, model
		if refused != nil || x.group.routeFor(model) != r || trial.plan(p) != nil {
			return false
		}
		category := trial.work.Category
		if _, known := blocked[category]; !known {
			refused := trial.checkTenant(x.in.Context())
			blocked[category] = refused != nil && refused.reason != "PAUSED"
		}
		return !blocked[category]
	}
}

// on returns a new exchange for the same request on a route of its group. It does not wait for a target.
func (x *exchange) on(r *route) *exchange {
	other := &exchange{
		handler: x.handler, group: x.group, writer: x.writer, in: x.in, url: x.url, caller: x.caller, arrived: time.Now(), impatient: true,
	}
	other.useRoute(r)
	return other
}

// filterModels edits the list of a lone route's target.
func (x *exchange) filterModels(resp *http.Response) error {
	if resp.StatusCode != http.StatusOK {
		return nil
	}
	list, err := readModelList(resp)
	list = provider.FilterModels(list, x.usableModels(x.route))
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(list)), int64(len(list))
	resp.Header.Del("Content-Length")
	return err
}

func readModelList(resp *http.Response) ([]byte, error) {
	defer resp.Body.Close()
	return io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxModelListBytes))
}

// listModels answers for routes that are chosen by model. With a name, it describes only that model.
func (x *exchange) listModels(name string) *refusal {
	var models []string
	for _, r := range x.group {
		if x.checkRoute(r) != nil {
			continue
		}
		if _, refused := r.policy(); refused != nil {
			return refused
		}
		usable := x.usableModels(r)
		models = append(models, slices.DeleteFunc(x.modelsOf(r, name), func(model string) bool { return !usable(model) })...)
	}
	slices.Sort(models)
	body := provider.ModelList(x.route.Provider, slices.Compact(models))
	if name != "" {
		if !slices.Contains(models, name) {
			return unknownModel(name)
		}
		body = provider.ModelInfo(x.route.Provider, name)
	}
	x.writer.Header().Set("Content-Type", "application/json")
	_, _ = x.writer.Write(body) // the caller may have left
	return nil
}

// modelsOf returns the models that a route names, and for its patterns those that a target lists. name ends the request's path.
func (x *exchange) modelsOf(r *route, name string) []string {
	named := slices.DeleteFunc(slices.Clone(r.Models), func(pattern string) bool { return strings.Contains(pattern, "*") })
	if len(named) > 0 && len(named) == len(r.Models) {
		return named
	}
	call := x.on(r)
	call.url = &url.URL{Path: strings.TrimSuffix(x.url.Path, "/"+name)}
	list, err := call.fetchModels()
	if err != nil {
		r.log.Warn("the list of models lacks those of this route's target", "error", err)
	}
	return append(named, provider.ModelNames(list)...)
}

func (x *exchange) fetchModels() ([]byte, error) {
	if refused := x.prepare(x.providerRequest()); refused != nil {
		return nil, refused
	}
	ctx, cancel := context.WithTimeout(x.in.Context(), modelListTimeout)
	defer cancel()
	out := x.in.Clone(ctx)
	x.rewrite(out)
	resp, err := x.RoundTrip(out)
	if err != nil {
		return nil, err
	}
	list, err := readModelList(resp)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d", resp.StatusCode)
	}
	return list, err
}

func unknownModel(name string) *refusal {
	return refuse(http.StatusNotFound, "NO_ROUTE", "no route has the model %.128q; /v1/models lists those that you can use", name)
}
