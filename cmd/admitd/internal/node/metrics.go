package node

import (
	"crypto/tls"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"
)

// machineCollector exports the free and total space of the data directory's file system, read at
// each scrape, and the expiry times of certificates and bearer tokens.
type machineCollector struct {
	dir                   string
	security              *security
	free, size, expiry    *prometheus.Desc
	caExpiry, tokenExpiry *prometheus.Desc
}

func newMachineCollector(dir string, s *security) *machineCollector {
	return &machineCollector{
		dir: dir, security: s,
		free: prometheus.NewDesc("admit_data_free_bytes", "Bytes available to the node on the data directory's file system.", nil, nil),
		size: prometheus.NewDesc("admit_data_size_bytes", "Total size of the data directory's file system, in bytes.", nil, nil),
		expiry: prometheus.NewDesc("admit_certificate_expiry_timestamp_seconds",
			"Expiry time of the node's certificate, in Unix seconds. side is callers or members.", []string{"side"}, nil),
		caExpiry: prometheus.NewDesc("admit_ca_expiry_timestamp_seconds",
			"First expiry among the trusted CAs, in Unix seconds. side is callers or members.", []string{"side"}, nil),
		tokenExpiry: prometheus.NewDesc("admit_token_expiry_timestamp_seconds",
			"First expiry among the credentials in the tokens file, in Unix seconds.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *machineCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.free
	ch <- c.size
	ch <- c.expiry
	ch <- c.caExpiry
	ch <- c.tokenExpiry
}

// Collect implements prometheus.Collector.
func (c *machineCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(c.dir, &disk); err == nil { // the directory may not exist until the store is opened
		gauge(c.free, float64(disk.Bavail)*float64(disk.Bsize))
		gauge(c.size, float64(disk.Blocks)*float64(disk.Bsize))
	}
	now := c.security.now.Load()
	for side, cfg := range map[string]*tls.Config{"callers": now.callers, "members": now.peers} {
		if expiry, ok := certificateExpiry(cfg); ok {
			gauge(c.expiry, float64(expiry.Unix()), side)
		}
	}
	for side, expires := range now.caExpiry {
		gauge(c.caExpiry, float64(expires.Unix()), side)
	}
	if set := c.security.tokens.Load(); set != nil {
		if expires := set.FirstExpiry(); !expires.IsZero() {
			gauge(c.tokenExpiry, float64(expires.Unix()))
		}
	}
}
