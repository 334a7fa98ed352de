package server

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"connectrpc.com/connect/v2"
)

// errorCapture passes successful responses through and withholds connect's error bodies,
// because the API reports errors as google.rpc.Status.
type errorCapture struct {
	http.ResponseWriter
	failed  bool
	body    bytes.Buffer
	callErr error // nil if connect rejected the request itself
}

type errorCaptureKey struct{}

func (c *errorCapture) WriteHeader(code int) { c.failed = code != http.StatusOK }

func (c *errorCapture) Write(p []byte) (int, error) {
	if c.failed {
		return c.body.Write(p)
	}
	return c.ResponseWriter.Write(p)
}

// err returns the withheld error, if any.
func (c *errorCapture) err() error {
	if c.callErr != nil || !c.failed {
		return c.callErr
	}
	var wire struct {
		Code    connect.Code
		Message string
	}
	if err := json.Unmarshal(c.body.Bytes(), &wire); err != nil {
		return fmt.Errorf("parse connect's error: %w", err)
	}
	switch wire.Code {
	case connect.CodeCanceled:
		return context.Canceled
	case connect.CodeDeadlineExceeded:
		return context.DeadlineExceeded
	case connect.CodeResourceExhausted:
		return invalidRequest(fmt.Sprintf("the body exceeds %d bytes; send fewer items", maxReceiveBytes))
	}
	return invalidRequest(wire.Message)
}
