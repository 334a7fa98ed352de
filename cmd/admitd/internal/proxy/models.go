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

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// This file answers GET /v1/models with the models that the caller may use.

const (
	maxModelListBytes = 8 << 20
	// modelListTimeout is how long each route's targets may delay a merged list.
	modelListTimeout = 5 * time.Second
)

// usableModels returns a function that reports whether the caller may use a model on the route. It ignores pauses,
// rate limits and what is left of budgets.
func (h *handler) usableModels(c *call, r *route) func(model string) bool {
	p, noPolicy := r.policy()
	blocked := map[string]bool{}
	return func(model string) bool {
		mayBeAnothers := r.terms.Shared && provider.IsFineTuned(model) && !slices.Contains(r.Models, model)
		if noPolicy != nil || c.group.routeFor(model) != r || mayBeAnothers {
			return false
		}
		trial := c.on(r)
		trial.api.Kind, trial.api.BodyModel = provider.Counted, model
		plan, refused := trial.planUnder(p)
		if refused != nil {
			return false
		}
		if _, known := blocked[plan.category]; !known {
			refused := h.checkTenant(c.in.Context(), trial, plan.category)
			blocked[plan.category] = refused != nil && refused.reason != "PAUSED"
		}
		return !blocked[plan.category]
	}
}

// on returns a new call for the same request on route r of its group. The new call does not wait for a permit or a
// target.
func (c *call) on(r *route) *call {
	return &call{id: c.id, in: c.in, url: c.url, arrived: time.Now(), caller: c.caller, group: c.group, route: r, impatient: true}
}

// filterModels removes the models that the caller may not use from a target's list. It is for paths whose route is not
// chosen by model.
func (h *handler) filterModels(c *call, resp *http.Response) error {
	if resp.StatusCode != http.StatusOK || c.route.Provider == "gemini" { // Google's SDK crashes on an empty page
		return nil
	}
	list, err := readModelList(resp)
	list = provider.FilterModels(list, h.usableModels(c, c.route))
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(list)), int64(len(list))
	resp.Header.Del("Content-Length")
	return err
}

func readModelList(resp *http.Response) ([]byte, error) {
	defer resp.Body.Close()
	return io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxModelListBytes))
}

// listModels responds with the merged list of models of a group whose routes are chosen by model. If name is set, it
// describes only that model.
func (h *handler) listModels(w http.ResponseWriter, c *call, name string) *refusal {
	var models []string
	for _, r := range c.group {
		if c.checkRoute(r) != nil {
			continue
		}
		if _, refused := r.policy(); refused != nil {
			return refused
		}
		usable := h.usableModels(c, r)
		models = append(models, slices.DeleteFunc(h.modelsOf(w, c.on(r), name), func(model string) bool { return !usable(model) })...)
	}
	slices.Sort(models)
	body := provider.ModelList(c.route.Provider, slices.Compact(models))
	if name != "" {
		if !slices.Contains(models, name) {
			return unknownModel(name)
		}
		body = provider.ModelInfo(c.route.Provider, name)
	}
	c.describe(w.Header(), 0)
	defer h.recorder.write(c, &record{status: http.StatusOK})
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body) // the caller may have left
	return nil
}

// modelsOf returns the models that a route names literally. If the route has wildcards or no models, it adds those that
// a target lists. name is the model at the end of the request's path, if any.
func (h *handler) modelsOf(w http.ResponseWriter, c *call, name string) []string {
	r := c.route
	named := slices.DeleteFunc(slices.Clone(r.Models), func(pattern string) bool { return strings.Contains(pattern, "*") })
	if len(named) > 0 && len(named) == len(r.Models) {
		return named
	}
	c.url = &url.URL{Path: strings.TrimSuffix(c.url.Path, "/"+name)}
	list, err := h.fetchModels(w, c)
	if err != nil {
		r.log.Warn("the list of models lacks those of this route's target", "error", err)
	}
	return append(named, provider.ModelNames(list)...)
}

func (h *handler) fetchModels(w http.ResponseWriter, c *call) ([]byte, error) {
	plan, refused := c.read(c.providerRequest(nil))
	if refused != nil {
		return nil, refused
	}
	ctx, cancel := context.WithTimeout(c.in.Context(), modelListTimeout)
	defer cancel()
	out := c.in.Clone(ctx)
	h.rewrite(c, out)
	resp, err := h.newExchange(w, c, plan, nil).start(out)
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
