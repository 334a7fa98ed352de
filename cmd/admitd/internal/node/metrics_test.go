package node

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
)

// gauges returns the value of each gauge, under its name and first label value.
func gauges(t *testing.T, g prometheus.Gatherer) map[string]float64 {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			if labels := m.GetLabel(); len(labels) > 0 {
				name += " " + labels[0].GetValue()
			}
			values[name] = m.GetGauge().GetValue()
		}
	}
	return values
}

func TestFirstCAAndTokenExpiriesAreExported(t *testing.T) {
	t.Parallel()
	var bundle []byte
	var older *x509.Certificate
	for _, issued := range []time.Time{time.Now(), time.Now().AddDate(-1, 0, 0)} {
		dir := t.TempDir()
		if _, err := certs.Init(dir, []certs.Subject{{Name: "n"}}, issued); err != nil {
			t.Fatal(err)
		}
		ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(ca)
		if older, err = x509.ParseCertificate(block.Bytes); err != nil {
			t.Fatal(err)
		}
		bundle = append(bundle, ca...)
	}
	soon := time.Now().AddDate(0, 0, 2)
	var lines string
	for name, expires := range map[string]time.Time{"never": {}, "soon": soon, "later": soon.AddDate(1, 0, 0)} {
		e := tokens.Entry{Name: name, Hash: tokens.Hash(name), Permissions: &access.Permissions{Role: access.Reader}, Expires: expires}
		lines += e.String() + "\n"
	}
	cfg := config.Config{TLSClientCA: filepath.Join(t.TempDir(), "ca.crt"), TokensFile: filepath.Join(t.TempDir(), "tokens")}
	for file, text := range map[string][]byte{cfg.TLSClientCA: bundle, cfg.TokensFile: []byte(lines)} {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := loadSecurity(cfg)
	if err != nil {
		t.Fatal(err)
	}
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(newMachineCollector(t.TempDir(), s))
	got := gauges(t, reg)
	for name, want := range map[string]time.Time{
		"admit_ca_expiry_timestamp_seconds callers": older.NotAfter, "admit_token_expiry_timestamp_seconds": soon,
	} {
		if int64(got[name]) != want.Unix() {
			t.Errorf("%s is %.0f, want %d", name, got[name], want.Unix())
		}
	}
}
