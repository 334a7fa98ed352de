package node

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

func postAdvance(t *testing.T, n *Node, duration string, headers ...string) (code int, text string) {
	t.Helper()
	return sendHTTP(t, http.DefaultClient, "http://"+n.HTTPAddr()+"/test/advance?duration="+duration, "{}", headers...)
}

func nodeTime(n *Node) (at admission.Instant, wall admission.Wall) {
	n.store.View(func(_ *admission.State, t admission.Instant, w admission.Wall) { at, wall = t, w })
	return at, wall
}

func TestOnlyATestNodeAdvances(t *testing.T) {
	n := startNode(t, testConfig(t))
	if code, text := postAdvance(t, n, "1h"); code != http.StatusForbidden || !strings.Contains(text, "--test-mode") {
		t.Errorf("got %d %s", code, text)
	}
}

func TestAdvanceRefusesBadRequests(t *testing.T) {
	cfg := testConfig(t)
	cfg.TestMode = true
	n := startNode(t, cfg)
	for _, duration := range []string{"", "1d", "-1h", "900000h"} {
		if code, text := postAdvance(t, n, duration); code != http.StatusBadRequest || !strings.Contains(text, duration) {
			t.Errorf("%q: got %d %s", duration, code, text)
		}
	}
	if code, text := postAdvance(t, n, "1h", "Sec-Fetch-Site: cross-site"); code != http.StatusForbidden {
		t.Errorf("from a web page: got %d %s", code, text)
	}
	if at, _ := nodeTime(n); at.Sub(0) >= time.Hour {
		t.Errorf("cluster time moved to %s", at.Sub(0))
	}
}

func TestAdvanceMovesBothTimesAndSurvivesARestart(t *testing.T) {
	const month = 30 * 24 * time.Hour
	cfg := testConfig(t)
	cfg.TestMode = true
	n := startNode(t, cfg)
	for want := month; want <= 2*month; want += month {
		if code, text := postAdvance(t, n, month.String()); code != http.StatusOK {
			t.Fatalf("got %d %s", code, text)
		}
		n.Stop()
		n = startNode(t, cfg)
		at, wall := nodeTime(n)
		ahead := time.Until(time.Unix(0, int64(wall)))
		if at.Sub(0).Round(time.Hour) != want || ahead.Round(time.Hour) != want {
			t.Errorf("cluster time is %s and wall time is %s ahead, want %s", at.Sub(0), ahead, want)
		}
	}
}
