package server

import (
	"fmt"
	"net/http"
	"testing"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/limiter"
)

func publicMethods() (all []protoreflect.MethodDescriptor) {
	for _, pkg := range []protoreflect.FullName{"admit.v1", "admit.v1alpha1", "envoy.service.ratelimit.v3"} {
		protoregistry.GlobalFiles.RangeFilesByPackage(pkg, func(file protoreflect.FileDescriptor) bool {
			for i := range file.Services().Len() {
				methods := file.Services().Get(i).Methods()
				for j := range methods.Len() {
					all = append(all, methods.Get(j))
				}
			}
			return true
		})
	}
	return all
}

func TestHTTPServesEveryUnaryMethod(t *testing.T) {
	h, _ := startWithPolicy(t)
	open, guarded, readOnly := h.server.HTTPAPI(nil, 1), h.server.HTTPAPI(onlyToken("secret"), 1), h.server.HTTP(nil)
	methods := publicMethods()
	if len(methods) < 30 {
		t.Fatalf("found only %d methods", len(methods))
	}
	for _, m := range methods {
		t.Run(string(m.Name()), func(t *testing.T) {
			path := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
			if m.IsStreamingClient() || m.IsStreamingServer() {
				apitest.WantHTTP(t, apitest.Post(open, path, `{}`), http.StatusNotFound, "")
				return
			}
			apitest.WantHTTP(t, apitest.Post(guarded, path, `{}`), http.StatusUnauthorized, "UNAUTHENTICATED")
			apitest.WantHTTP(t, apitest.Post(open, path, `{"typo": 1}`), http.StatusBadRequest, "typo")
			if !uiMethods[path] {
				apitest.WantHTTP(t, apitest.Post(readOnly, path, `{}`), http.StatusNotFound, "read-only")
			}
			var got, want proto.Message = dynamicpb.NewMessage(m.Output()), dynamicpb.NewMessage(m.Output())
			if err := h.Conn.Invoke(apitest.Soon(t), path, dynamicpb.NewMessage(m.Input()), want); err != nil {
				got, want = &statuspb.Status{}, status.Convert(err).Proto()
			}
			w := apitest.Post(guarded, path, `{}`, "Authorization", "Bearer secret")
			if err := protojson.Unmarshal(w.Body.Bytes(), got); err != nil || protojson.Format(got) != protojson.Format(want) {
				t.Errorf("got %s (%v), but gRPC returns %v", w.Body, err, want)
			}
		})
	}
}

func TestHTTPOverloadSparesReleases(t *testing.T) {
	h, _ := startWithPolicy(t)
	api := newHTTPAPI(h.server, nil, 1)
	for range limiter.MaxStreams {
		if _, err := api.overload.Enter(t.Context(), "", apitest.AcquirePath); err != nil {
			t.Fatal(err)
		}
	}
	w := apitest.Post(api, apitest.AcquirePath, apitest.AcquireJSON)
	apitest.WantHTTP(t, w, 429, "OVERLOADED")
	h.WantReached(t, "calls")
	if got := w.Header().Get("Retry-After"); got != "1" {
		t.Errorf("Retry-After is %q, want 1", got)
	}
	apitest.WantHTTP(t, apitest.Post(api, apitest.ReleasePath, `{"token": "`+apitest.GoodToken+`"}`), 200, "LEASE_LOST")
	// A gateway would fail open on a 503.
	apitest.WantHTTP(t, apitest.Post(api, "/forward-auth/d/k=value:v", "", "X-Forwarded-Method", "GET"), 429, "overloaded")
	if got := h.Gauge(t, "admit_calls_open"); got != limiter.MaxStreams {
		t.Errorf("%v calls are open, want %d", got, limiter.MaxStreams)
	}
}

func TestHTTPOverloadSparesOtherCredentials(t *testing.T) {
	h, _ := startWithPolicy(t)
	api := newHTTPAPI(h.server, nil, 1)
	for range limiter.MaxStreams {
		if _, err := api.overload.Enter(t.Context(), "flooder", apitest.AcquirePath); err != nil {
			t.Fatal(err)
		}
	}
	apitest.WantHTTP(t, apitest.Post(api, apitest.AcquirePath, apitest.AcquireJSON), 200, "permit")
}
