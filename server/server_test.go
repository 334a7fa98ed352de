package server

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/server/internal/apitest"
)

func TestNewRefusesARegistryInUse(t *testing.T) {
	reg := prometheus.NewRegistry()
	reg.MustRegister(newMetrics(newTrafficCounter(apitest.NewStore())).collectors()...)
	if _, err := New(apitest.NewStore(), Options{}, apitest.Discard(), reg); err == nil {
		t.Error("two servers share a registry")
	}
}
