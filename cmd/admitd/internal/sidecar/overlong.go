package sidecar

import (
	"fmt"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/codec"
	"github.com/admitd/admit/internal/rpc/errinfo"
)

// checkOverlong returns a node's error for a request that has too many items to be decoded.
func checkOverlong(req any) error {
	excess := codec.ExcessOf(req)
	if excess == nil {
		return nil
	}
	field, message := fmt.Sprintf("%.256s", excess.Field), fmt.Sprintf("%.256s", excess.Message)
	plain := errinfo.New(codes.InvalidArgument, errinfo.InvalidField, field+": "+message, 0)
	detailed, err := status.Convert(plain).WithDetails(&errdetails.BadRequest{
		FieldViolations: []*errdetails.BadRequest_FieldViolation{{Field: field, Description: message}},
	})
	if err != nil {
		return plain
	}
	return detailed.Err()
}

// checkedStream applies checkOverlong to each message that it receives.
type checkedStream struct{ grpc.ServerStream }

func (s checkedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return checkOverlong(m)
}
