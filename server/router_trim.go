package server

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/rpc/trim"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// trimForwarded returns the leader's response to req. It decodes only an oversized
// one, which an older leader can send during a rolling upgrade.
func trimForwarded(req proto.Message, data []byte) (any, error) {
	if len(data) <= trim.MaxBytes {
		return encoded(data), nil
	}
	var resp proto.Message
	switch req.(type) {
	case *admitv1.BatchAcquireRequest:
		resp = &admitv1.BatchAcquireResponse{}
	case *admitv1.BatchReleaseRequest:
		resp = &admitv1.BatchReleaseResponse{}
	case *admitv1.NextDueRequest:
		resp = &admitv1.NextDueResponse{}
	default:
		return encoded(data), nil
	}
	if err := proto.Unmarshal(data, resp); err != nil {
		return nil, fmt.Errorf("decode the leader's response: %w", err)
	}
	trim.Response(resp)
	return resp, nil
}
