// Package reload exports a metric for the files that a running process failed to reload. The process
// keeps using their previous contents, so it is easy to miss that a revoked bearer token still works, or
// that the next start will fail.
package reload

import (
	"maps"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Files is a group of files that reload together, and the value of the gauge's label.
type Files string

// The groups of files. docs/operate/runbook.md lists the settings that belong to each.
const (
	Certificates       Files = "certificates"
	Tokens             Files = "tokens"
	ClusterCredentials Files = "cluster_credentials"
	Config             Files = "config"
	Policy             Files = "policy"
	Prices             Files = "prices"
	Keys               Files = "keys"
	JWKS               Files = "jwks"
)

var failedDesc = prometheus.NewDesc("admit_process_reload_failed",
	"1 while the process uses the previous contents of files that it could not reload.", []string{"files"}, nil)

// Status is the gauge of one process. It is safe for concurrent use, and its zero value has no series.
type Status struct {
	mu     sync.Mutex
	failed map[Files]func() bool
}

// Record stores the result of a reload.
func (s *Status) Record(files Files, err error) {
	s.Watch(files, func() bool { return err != nil })
}

// Watch calls failed at each scrape. It is for files that another package reloads.
func (s *Status) Watch(files Files, failed func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		s.failed = map[Files]func() bool{}
	}
	s.failed[files] = failed
}

// Describe implements prometheus.Collector.
func (s *Status) Describe(ch chan<- *prometheus.Desc) { ch <- failedDesc }

// Collect implements prometheus.Collector.
func (s *Status) Collect(ch chan<- prometheus.Metric) {
	s.mu.Lock()
	all := maps.Clone(s.failed)
	s.mu.Unlock()
	for files, failed := range all {
		value := 0.0
		if failed() {
			value = 1
		}
		ch <- prometheus.MustNewConstMetric(failedDesc, prometheus.GaugeValue, value, string(files))
	}
}
