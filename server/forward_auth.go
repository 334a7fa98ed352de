package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/envoy/forwardauth"
	"github.com/admitd/admit/internal/envoy/ratelimit"
	"github.com/admitd/admit/server/internal/convert"
)

// forwardAuthTimeout limits a forward auth request, in case the gateway has no timeout of its own.
const forwardAuthTimeout = 10 * time.Second

// forwardAuthMark is an unknown protobuf field that marks a RateLimitRequest as coming from forward auth, since
// Envoy's message has no field for that. writeRateLimit then returns the RateLimit headers of package limitheaders
// instead of Envoy's. The mark travels with the request because those headers need the leader's bucket levels.
var forwardAuthMark = protowire.AppendVarint(protowire.AppendTag(nil, forwardauth.MarkField, protowire.VarintType), 1)

func isForwardAuth(in *ratelimitv3.RateLimitRequest) bool {
	return bytes.Equal(in.ProtoReflect().GetUnknown(), forwardAuthMark)
}

// checkForwardAuthKeys returns an error if no rule could match one of the descriptors, whatever its values. The
// operator wrote those keys in the gateway's URL, so they are a mistake that would leave every request unlimited.
func checkForwardAuthKeys(q *ratelimit.RateLimitQuery, domain *ratelimit.Domain) error {
	if domain == nil {
		return invalidRequest(fmt.Sprintf("no pool serves the domain %.256q; correct the URL, or add a pool with that name or envoy.domain", q.Domain))
	}
	keys := q.UnknownKeys(domain)
	if keys == nil {
		return nil
	}
	return invalidRequest(fmt.Sprintf("no rule of pool %s has the keys %.128q; correct the URL, or add a rule to envoy.rules. The rules use: %.512s",
		q.Op.Pool, strings.Join(keys, ","), cmp.Or(strings.Join(domain.KeySets(), " / "), "no keys")))
}

// serveForwardAuth handles the subrequest by which nginx, Caddy or Traefik asks whether to let a request through.
// It decides it as a call of ShouldRateLimit.
func (h *httpAPI) serveForwardAuth(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	badHeader := false
	err := h.decideForwardAuth(w, r, func(into proto.Message) error {
		req, err := forwardauth.Read(r)
		if err != nil {
			badHeader = errors.As(err, new(*forwardauth.HeaderError))
			return invalidRequest(err.Error())
		}
		req.ProtoReflect().SetUnknown(forwardAuthMark)
		proto.Merge(into, req)
		return nil
	})
	err = statusError(err, false)
	code, _ := ending(err)
	h.server.httpCalls.WithLabelValues("ForwardAuth", code).Inc()
	if err != nil {
		writeForwardAuthError(w, err, badHeader)
	}
}

// decideForwardAuth writes the decision, or returns an error and writes nothing.
func (h *httpAPI) decideForwardAuth(w http.ResponseWriter, r *http.Request, decode func(proto.Message) error) error {
	ctx, cancel := context.WithTimeout(incoming(r), forwardAuthTimeout)
	defer cancel()
	resp, err := h.shouldRateLimit(ctx, decode)
	if err != nil {
		return err
	}
	for _, header := range resp.GetResponseHeadersToAdd() {
		w.Header().Set(header.GetKey(), header.GetValue())
	}
	if resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
		http.Error(w, http.StatusText(http.StatusTooManyRequests), http.StatusTooManyRequests)
	}
	return nil
}

// writeRateLimit builds the response with the headers that the request asks for.
func writeRateLimit(in *ratelimitv3.RateLimitRequest, rows []ratelimit.JudgedDescriptor, omitHeaders bool) *ratelimitv3.RateLimitResponse {
	if omitHeaders || !isForwardAuth(in) {
		return ratelimit.WriteRateLimit(rows, omitHeaders)
	}
	out, limits := ratelimit.WriteRateLimit(rows, true), ratelimit.LimitsOf(rows)
	for name, values := range convert.WriteLimitHeaders(limits.Buckets, limits.Blocking, limits.RetryAfter) {
		out.ResponseHeadersToAdd = append(out.ResponseHeadersToAdd, &corev3.HeaderValue{Key: name, Value: values[0]})
	}
	return out
}
