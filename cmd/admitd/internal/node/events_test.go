package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// watchIDs returns the IDs of a pool's first n application events, as one node streams them.
func watchIDs(ctx context.Context, events admitv1.EventServiceClient, n int) (ids []string, err error) {
	for next := uint64(1); len(ids) < n; {
		stream, err := events.WatchEvents(ctx, &admitv1.WatchEventsRequest{
			Pool: "shop", Types: []string{"paid"}, Start: &admitv1.WatchEventsRequest_FromOffset{FromOffset: next},
		})
		for err == nil && len(ids) < n {
			var resp *admitv1.WatchEventsResponse
			resp, err = stream.Recv()
			for _, e := range resp.GetEvents() {
				ids = append(ids, e.GetId())
			}
			next = max(next, resp.GetNextOffset())
		}
		if err != nil && status.Code(err) != codes.Unavailable {
			return ids, err
		}
	}
	return ids, nil
}

func TestEveryNodeStreamsTheSameEventsThroughLeaderChanges(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	write(t, policy, "pools: [{name: shop, events: {}}]")
	for i := range c.cfgs {
		c.cfgs[i].PolicyFile = policy
	}
	nodes := c.start(t)
	ctx, cancel := context.WithTimeout(bearing(t.Context(), c.token), 3*time.Minute)
	defer cancel()
	var clients []admitv1.EventServiceClient
	for _, n := range nodes {
		clients = append(clients, admitv1.NewEventServiceClient(dialWith(t, n, credentials.NewTLS(c.caller(t, "")))))
	}
	const total = 30
	var want []string
	watched := make(chan []string, len(clients))
	for i := range total {
		id := fmt.Sprint("order-", i)
		want = append(want, id)
		in := &admitv1.PublishRequest{Pool: "shop", Events: []*admitv1.EventSpec{{Id: id, Type: "paid"}}}
		for sent := 0; sent < 2; { // the second is a duplicate, through another node
			switch resp, err := clients[(i+sent)%3].Publish(ctx, in); {
			case status.Code(err) == codes.Unavailable, i == 0 && ctx.Err() == nil && status.Code(err) == codes.NotFound:
			case err != nil || resp.GetResults()[0].GetOffset() != uint64(i+2):
				t.Fatalf("%s: got %v, %v", id, resp, err)
			default:
				sent++
			}
		}
		if i == 0 {
			for _, events := range clients {
				go func() {
					ids, err := watchIDs(ctx, events, total)
					if err != nil {
						ids = append(ids, err.Error())
					}
					watched <- ids
				}()
			}
		}
		if i%10 == 5 {
			handOverAgain(t, nodes)
		}
	}
	for range clients {
		if got := <-watched; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
