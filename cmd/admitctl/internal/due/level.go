package due

import (
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// requestNeed returns the option of req that needs the highest feature level.
func requestNeed(req *admitv1.ScheduleRequest) (need cli.Need) {
	for _, e := range req.GetEntries() {
		need = need.Or(entryNeed(e))
	}
	if req.GetRequestId() != "" {
		return need.Or(cli.Need{Level: 2, Option: "--request-id"})
	}
	return need
}

func entryNeed(e *admitv1.EntrySpec) cli.Need {
	switch {
	case e.GetLockKey() != "", e.GetOrdered():
		return cli.Need{Level: 3, Option: "an entry's lock_key"}
	case len(e.GetKeys()) > 0:
		return cli.Need{Level: 3, Option: "an entry's keys"}
	case e.GetMaxHold() != nil:
		return cli.Need{Level: 3, Option: "max_hold"}
	case e.GetCatchUp() == admitv1.CatchUp_CATCH_UP_LATEST:
		return cli.Need{Level: 3, Option: "catch_up"}
	case e.GetDedupe():
		return cli.Need{Level: 2, Option: "dedupe"}
	case e.GetRerun():
		return cli.Need{Level: 2, Option: "rerun"}
	case e.Cost != nil, len(e.GetCosts()) > 0:
		return cli.Need{Level: 2, Option: "an entry's cost"}
	case e.GetDeadline() != nil:
		return cli.Need{Level: 2, Option: "a deadline"}
	}
	return cli.Need{}
}

func upgradeRequired(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.GetReason() == "UPGRADE_REQUIRED"
		}
	}
	return false
}
