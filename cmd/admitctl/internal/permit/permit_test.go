package permit

import (
	"bytes"
	"strings"
	"testing"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Who asks a sidecar sees whether the cluster was asked.
func TestGrantsSayWhoDecided(t *testing.T) {
	for source, want := range map[admitv1.DecisionSource]string{
		admitv1.DecisionSource_DECISION_SOURCE_CLUSTER:  "granted: lane low, fence 0, nothing to release\n",
		admitv1.DecisionSource_DECISION_SOURCE_SHARE:    "granted: lane low, fence 0, nothing to release, from the sidecar's share\n",
		admitv1.DecisionSource_DECISION_SOURCE_FALLBACK: "granted: lane low, fence 0, nothing to release, without the cluster\n",
	} {
		var out, told bytes.Buffer
		a := &app{&cli.App{Stdout: &out, Stderr: &told}}
		permit := &client.Permit{Lane: "low", State: admitv1.PermitState_PERMIT_STATE_SPENT}
		if err := a.printDecision(client.Decision{Permit: permit, Source: source}); err != nil || told.String() != want {
			t.Errorf("%v: told %q, %v", source, &told, err)
		}
		a.Output = cli.OutputJSON
		if err := a.printDecision(client.Decision{Permit: permit, Source: source}); err != nil || !strings.Contains(out.String(), source.String()) {
			t.Errorf("%v: printed %s, %v", source, &out, err)
		}
	}
}
