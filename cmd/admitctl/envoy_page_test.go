package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/policy"
)

// The policies of the Envoy pages load, and their configuration becomes what they say.
func TestTheEnvoyPageIsTrue(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/envoy.md")
	if err != nil {
		t.Fatal(err)
	}
	policies, imported := 0, ""
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(page, -1) {
		switch text := string(block[1]); {
		case strings.HasPrefix(text, "domain:"):
			var out, errs bytes.Buffer
			if code := run([]string{"policy", "import", "envoy-ratelimit", "-"}, strings.NewReader(text), &out, &errs); code != cli.ExitOK {
				t.Fatalf("it is not imported: %d, %s", code, errs.String())
			}
			imported = out.String()
		case strings.HasPrefix(text, "pools:"):
			policies++
			if _, _, err := policy.Load("docs/guides/envoy.md", block[1]); err != nil {
				t.Error(err)
			}
			if imported != "" && text != imported {
				t.Errorf("it becomes\n%s", imported)
			}
		}
	}
	if policies != 4 || imported == "" {
		t.Errorf("the page has %d policies, want 4 and a configuration", policies)
	}
}

// For three seconds, 20 callers within their own limits ask for twice the site's rate, beside one quiet customer.
func TestTheEnvoyPageServesAQuietCustomer(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/envoy.md")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(file, regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1], 0o600); err != nil {
		t.Fatal(err)
	}
	for name, customer := range map[string]func(caller int) string{
		"anonymous": func(int) string { return "" },
		"customers": func(caller int) string { return fmt.Sprint("busy-", caller) },
	} {
		t.Run(name, func(t *testing.T) {
			var log, out, errs bytes.Buffer
			log.WriteString("time,tenant,customer,client\n")
			for ms := range 3000 {
				at := fmt.Sprintf("2030-01-01T00:00:%02d.%03dZ", ms/1000, ms%1000)
				fmt.Fprintf(&log, "%s,flood,%s,192.0.2.%d\n", at, customer(ms%20), ms%20)
				if ms%100 == 0 {
					fmt.Fprintf(&log, "%s,quiet,quiet,198.51.100.1\n", at)
				}
			}
			code := run([]string{"replay", "-f", file, "-", "-o", "json", "--descriptors", "remote_address=header:client/customer=header:customer"}, &log, &out, &errs)
			if code != cli.ExitOK {
				t.Fatalf("exit code %d: %s", code, &errs)
			}
			var report struct {
				Pools []struct {
					Tenants []struct {
						Tenant string `json:"tenant"`
						Grants int    `json:"grants"`
					} `json:"tenants"`
				} `json:"pools"`
			}
			if err := json.Unmarshal(out.Bytes(), &report); err != nil {
				t.Fatal(err)
			}
			grants := map[string]int{}
			for _, row := range report.Pools[0].Tenants {
				grants[row.Tenant] = row.Grants
			}
			if grants["quiet"] != 30 || grants["flood"] > 2000 {
				t.Errorf("grants %v, want all 30 of quiet and at most 2,000 of flood", grants)
			}
		})
	}
}
