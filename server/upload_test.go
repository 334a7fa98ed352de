package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

const uploadRoom = 1 << 20

// largeSchedule is above largeRequestBytes.
func largeSchedule() *admitv1.ScheduleRequest {
	req := &admitv1.ScheduleRequest{Pool: "email"}
	for i := range 1000 {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: "acme", Category: "otp", Key: fmt.Sprintf("%0128d", i)})
	}
	return req
}

func startForUploads(t *testing.T) *harness {
	h := startWith(t, apitest.NewStore(), Options{MemoryLimit: waitShare * uploadRoom}, insecure.NewCredentials())
	if _, err := h.Policy.ApplyPolicy(apitest.Soon(t), &admitv1.ApplyPolicyRequest{Policy: apitest.Policy()}); err != nil {
		t.Fatal(err)
	}
	return h
}

// announced is a stream whose message has a size, and never arrives.
type announced struct {
	size int
	read bool
}

func (a *announced) RecvCompress() string { return "" }

func (a *announced) ReadMessageHeader(header []byte) error {
	copy(header, []byte{0, byte(a.size >> 24), byte(a.size >> 16), byte(a.size >> 8), byte(a.size)})
	return nil
}

func (a *announced) Read(int) (mem.BufferSlice, error) {
	a.read = true
	return nil, io.ErrUnexpectedEOF
}

func TestALargeRequestIsRefusedBeforeItIsReceived(t *testing.T) {
	api := startForUploads(t).server.api
	receive := func(size int) string {
		stream := &announced{size: size}
		err := api.receive(context.Background(), stream, &admitv1.ScheduleRequest{})
		return fmt.Sprint(status.Code(err), " ", stream.read)
	}
	got := []string{receive(largeRequestBytes + 1), receive(maxReceiveBytes + 1)}
	if _, ok := api.waits.Enter("", streamsTenant, uploadRoom); !ok {
		t.Fatal("a broken upload still counts")
	}
	got = append(got, receive(largeRequestBytes+1), receive(largeRequestBytes))
	if want := "[Internal true ResourceExhausted false ResourceExhausted false Internal true]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestUploadsCountByHost(t *testing.T) {
	h := startForUploads(t)
	ctx := apitest.Soon(t)
	for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor(gzip.Name)}} {
		if resp, err := h.Due.Schedule(ctx, largeSchedule(), options...); err != nil || len(resp.GetResults()) != 1000 {
			t.Fatalf("%d results: %v", len(resp.GetResults()), err)
		}
	}
	// The tenant holds nothing, so only the count of uploads can refuse its call.
	if _, ok := h.server.api.waits.Enter("", streamsTenant, uploadRoom); !ok {
		t.Fatal("calls that have ended still count")
	}
	if _, err := h.Due.Schedule(ctx, largeSchedule()); status.Code(err) != codes.ResourceExhausted || tell(t, err).reason != "OVERLOADED" {
		t.Errorf("got %v", err)
	}
}

func TestALargeHTTPBodyIsRefusedBeforeItIsRead(t *testing.T) {
	h := startForUploads(t)
	api := newHTTPAPI(h.server, nil, 10)
	post := func(host string, body io.Reader) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodPost, admitv1.DueWorkService_Schedule_FullMethodName, body), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.RemoteAddr, r.ContentLength = host+":1", 2*largeRequestBytes
		api.ServeHTTP(w, r)
		return w
	}
	h.server.api.waits.Enter("", streamsTenant+"192.0.2.1", uploadRoom)
	apitest.WantHTTP(t, post("192.0.2.1", iotest.ErrReader(io.ErrUnexpectedEOF)), http.StatusTooManyRequests, "OVERLOADED")
	for range 2 { // the first call must leave its room to the second
		apitest.WantHTTP(t, post("192.0.2.2", strings.NewReader(`{"pool": "email", "entries": [{"tenant": "acme", "category": "otp", "key": "k"}]}`)), http.StatusOK, "")
	}
}

func TestOnlyALargeCompressedRequestCounts(t *testing.T) {
	h := startForUploads(t)
	schedule := func(req *admitv1.ScheduleRequest) error {
		_, err := h.Due.Schedule(apitest.Soon(t), req, grpc.UseCompressor(gzip.Name))
		return err
	}
	if err := schedule(&admitv1.ScheduleRequest{Pool: strings.Repeat("a", maxReceiveBytes)}); !strings.Contains(fmt.Sprint(err), "ResourceExhausted") ||
		!strings.Contains(fmt.Sprint(err), "after decompression") {
		t.Errorf("too large a request: got %v", err)
	}
	// This leaves room for twice the large request's size, but not for the largest allowed.
	if _, ok := h.server.api.waits.Enter("", streamsTenant, 1); !ok {
		t.Fatal("calls that have ended still count")
	}
	if err := schedule(largeSchedule()); err != nil {
		t.Errorf("a large request that fits: got %v", err)
	}
	if err := schedule(&admitv1.ScheduleRequest{Pool: strings.Repeat("a", maxReceiveBytes-100)}); status.Code(err) != codes.ResourceExhausted ||
		tell(t, err).reason != "OVERLOADED" {
		t.Errorf("a request that outgrows the room: got %v", err)
	}
	h.server.api.waits.Enter("", streamsTenant, uploadRoom-1)
	if err := schedule(largeSchedule()); status.Code(err) != codes.ResourceExhausted || tell(t, err).reason != "OVERLOADED" {
		t.Errorf("a large request: got %v", err)
	}
	if err := schedule(&admitv1.ScheduleRequest{Pool: "email", Entries: largeSchedule().Entries[:500]}); err != nil {
		t.Errorf("a small request: got %v", err)
	}
}

func TestOnlyALargeChunkedBodyCounts(t *testing.T) {
	h := startForUploads(t)
	api := newHTTPAPI(h.server, nil, 10)
	post := func(size, code int, text string) (unread int) {
		t.Helper()
		const job = `{"pool": "email", "entries": [{"tenant": "acme", "category": "otp", "key": "k"}]}`
		body := strings.NewReader(strings.Repeat(" ", size-len(job)) + job)
		r, w := httptest.NewRequest(http.MethodPost, admitv1.DueWorkService_Schedule_FullMethodName, body), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.RemoteAddr, r.ContentLength = "192.0.2.1:1", -1
		api.ServeHTTP(w, r)
		apitest.WantHTTP(t, w, code, text)
		return body.Len()
	}
	post(maxReceiveBytes+2, http.StatusBadRequest, "exceeds")
	post(maxReceiveBytes, http.StatusOK, "")
	// This leaves room for a body of twice largeRequestBytes, but not for the largest allowed.
	if _, ok := h.server.api.waits.Enter("", streamsTenant+"192.0.2.1", 1); !ok {
		t.Fatal("calls that have ended still count")
	}
	post(2*largeRequestBytes, http.StatusOK, "")
	if read := maxReceiveBytes - post(maxReceiveBytes, http.StatusTooManyRequests, "OVERLOADED"); requestCopies*read > 2*uploadRoom {
		t.Errorf("%d bytes were read", read)
	}
	if _, ok := h.server.api.waits.Enter("", streamsTenant+"192.0.2.1", uploadRoom-1); !ok {
		t.Fatal("a refused body still counts")
	}
	if unread := post(2*largeRequestBytes, http.StatusTooManyRequests, "OVERLOADED"); unread != largeRequestBytes-1 {
		t.Errorf("%d bytes were left unread", unread)
	}
	post(largeRequestBytes, http.StatusOK, "")
}
