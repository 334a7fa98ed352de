package client_test

import (
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/admitd/admit/client"
)

func TestReportedHasAllThatAHandlerSets(t *testing.T) {
	c := &client.Claim{Permit: &client.Permit{}}
	if got := c.Reported(); !reflect.DeepEqual(got, client.Report{}) {
		t.Errorf("a new claim has %+v", got)
	}
	next := time.Unix(2e9, 0)
	c.SetDone()
	c.Fail(io.EOF)
	c.SetNextRun(next)
	c.SetActualCost(0)
	c.SetMeterCost("input", 2)
	c.SetObserved(client.Amounts{"provider": 3})
	c.SetLedgerKeys(client.Keys{"account": "a"})
	c.SetUnbilled()
	c.SetOverloaded()
	c.SetEstimated()
	want := client.Report{
		Done: true, Err: io.EOF, NextRun: next, ActualCost: new(int64(0)), ActualCosts: client.Amounts{"input": 2},
		Observed: client.Amounts{"provider": 3}, LedgerKeys: client.Keys{"account": "a"}, Unbilled: true, Overloaded: true, Estimated: true,
	}
	if got := c.Reported(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
