package client_test

import (
	"context"
	"maps"
	"sync"
	"testing"

	"github.com/admitd/admit/client"
)

func TestSettingAMeterKeepsTheOtherMeters(t *testing.T) {
	f := &fake{}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		var p *client.Permit
		err := c.Do(t.Context(), work, func(_ context.Context, granted *client.Permit) error {
			p = granted
			p.SetActualCosts(client.Amounts{"input": 100, "output": 1})
			var setters sync.WaitGroup
			for _, meter := range []string{"output", "images", "searches"} {
				setters.Go(func() { p.SetMeterCost(meter, 5) })
			}
			setters.Wait()
			return nil
		})
		p.SetActualCosts(client.Amounts{"output": 50})
		if late := p.FlushCosts(t.Context()); err != nil || late != nil {
			t.Fatal(err, late)
		}
		sent := noted(f, &f.releases)
		for i, output := range []int64{5, 50} {
			want := map[string]int64{"input": 100, "output": output, "images": 5, "searches": 5}
			if len(sent) != 2 || !maps.Equal(sent[i].req.GetActualCosts(), want) {
				t.Errorf("sent %v, want %v in release %d of 2", sent, want, i+1)
			}
		}
	})
}
