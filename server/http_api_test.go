package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/limiter"
)

const (
	acquirePath = admitv1.AdmissionService_Acquire_FullMethodName
	releasePath = admitv1.AdmissionService_Release_FullMethodName
	nextDuePath = admitv1.AdmissionService_NextDue_FullMethodName
	acquireJSON = `{"pool": "email", "tenant": "acme"}`
)

func wantHTTP(t *testing.T, w *httptest.ResponseRecorder, code int, text string) {
	t.Helper()
	if w.Code != code || !strings.Contains(w.Body.String(), text) {
		t.Errorf("got %d %s, want %d with %q", w.Code, w.Body, code, text)
	}
}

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
				wantHTTP(t, post(open, path, `{}`), http.StatusNotFound, "")
				return
			}
			wantHTTP(t, post(guarded, path, `{}`), http.StatusUnauthorized, "UNAUTHENTICATED")
			wantHTTP(t, post(open, path, `{"typo": 1}`), http.StatusBadRequest, "typo")
			if !uiMethods[path] {
				wantHTTP(t, post(readOnly, path, `{}`), http.StatusNotFound, "read-only")
			}
			var got, want proto.Message = dynamicpb.NewMessage(m.Output()), dynamicpb.NewMessage(m.Output())
			if err := h.conn.Invoke(soon(t), path, dynamicpb.NewMessage(m.Input()), want); err != nil {
				got, want = &statuspb.Status{}, status.Convert(err).Proto()
			}
			w := post(guarded, path, `{}`, "Authorization", "Bearer secret")
			if err := protojson.Unmarshal(w.Body.Bytes(), got); err != nil || protojson.Format(got) != protojson.Format(want) {
				t.Errorf("got %s (%v), but gRPC returns %v", w.Body, err, want)
			}
		})
	}
}

func TestHTTPRequestForms(t *testing.T) {
	h, store := startWithPolicy(t)
	api, health := h.server.HTTPAPI(nil, 1), admitv1.StatusService_QueueHealth_FullMethodName
	wantHTTP(t, post(api, health, ""), 200, "email")
	wantHTTP(t, post(api, health+"?x=1", " \n", "Content-Encoding", "UTF-8", "Accept-Encoding", "gzip"), 200, "email")
	wantHTTP(t, post(api, health, strings.Repeat(" ", maxReceiveBytes)), 200, "email")
	wantHTTP(t, post(api, health, "", "Connect-Timeout-Ms", "soon"), 400, "timeout")
	wantHTTP(t, post(api, health, "", "Connect-Timeout-Ms", "0"), 504, "deadline")
	wantHTTP(t, post(api, acquirePath, `{"pool": "email", "tenant": "acme", "lockKey": "a"}`), 200, "expires_in")
	wantHTTP(t, post(api, releasePath, `{"token": "`+goodToken+`", "outcome": "FAILED"}`), 400, "FAILED")
	wantHTTP(t, post(api, releasePath, `{"token": "`+goodToken+`", "outcome": 99}`), 400, "outcome")
	store.fail = raftstore.ErrOutcomeUnknown
	wantHTTP(t, post(api, acquirePath, acquireJSON), 409, "OUTCOME_UNKNOWN")
}

func TestHTTPOverloadSparesReleases(t *testing.T) {
	h, _ := startWithPolicy(t)
	api := newHTTPAPI(h.server, nil, 1)
	for range limiter.MaxStreams {
		if _, err := api.overload.Enter(t.Context(), acquirePath); err != nil {
			t.Fatal(err)
		}
	}
	w := post(api, acquirePath, acquireJSON)
	wantHTTP(t, w, 429, "OVERLOADED")
	if got := w.Header().Get("Retry-After"); got != "1" {
		t.Errorf("Retry-After is %q, want 1", got)
	}
	wantHTTP(t, post(api, releasePath, `{"token": "`+goodToken+`"}`), 200, "LEASE_LOST")
	if got := gauge(t, h, "admit_calls_open"); got != limiter.MaxStreams {
		t.Errorf("%v calls are open, want %d", got, limiter.MaxStreams)
	}
}

func TestHTTPPollsAreLimitedAndEndWithStop(t *testing.T) {
	store := newFakeStore()
	store.park = make(chan struct{})
	h := start(t, store)
	api := h.server.HTTPAPI(nil, 1)
	polled := make(chan *httptest.ResponseRecorder, 1)
	go func() { polled <- post(api, nextDuePath, `{"pool": "p", "max_wait": "60s"}`) }()
	<-store.park
	wantHTTP(t, post(api, nextDuePath, `{"pool": "p"}`), 429, "OVERLOADED")
	h.server.Stop(soon(t))
	wantHTTP(t, <-polled, 503, "SHUTTING_DOWN")
	wantHTTP(t, post(api, acquirePath, acquireJSON), 503, "SHUTTING_DOWN")
}
