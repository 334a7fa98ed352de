// Package clientlink gives admit's own middleware and sidecar the parts of a client that are not in the SDK's API.
//
// Package client sets the functions when it is initialized. Their argument c is a *client.Client, which this package
// cannot name because client imports it.
package clientlink

import (
	"context"

	"github.com/admitd/admit/internal/outage"
)

// Attempt makes a call once, without a timeout, and ends it with UNAVAILABLE if its node fails while another one is
// serving.
var Attempt func(ctx context.Context, c any, send func(ctx context.Context) error) error

// OutageRecord returns what the client knows of the cluster's availability.
var OutageRecord func(c any) *outage.Record
