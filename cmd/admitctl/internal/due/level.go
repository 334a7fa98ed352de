package due

import (
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// level2Option names an option of req that needs feature level 2, or returns "".
func level2Option(req *admitv1.ScheduleRequest) string {
	for _, e := range req.GetEntries() {
		switch {
		case e.GetDedupe():
			return "dedupe"
		case e.GetRerun():
			return "rerun"
		case e.Cost != nil, len(e.GetCosts()) > 0:
			return "an entry's cost"
		case e.GetDeadline() != nil:
			return "a deadline"
		}
	}
	if req.GetRequestId() != "" {
		return "--request-id"
	}
	return ""
}

func upgradeRequired(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.GetReason() == "UPGRADE_REQUIRED"
		}
	}
	return false
}
