package recording

import (
	"strings"
	"testing"
)

const ingress = combined + " 80 2.250 [shop-web-80] [] 10.0.0.9:8080 512 2.249 200 5f1c"

func wantRequests(t *testing.T, text, flags, want string) {
	t.Helper()
	got, err := Read(t.Context(), stdin, options(text, flags))
	if err != nil {
		t.Errorf("%.100q: %v", text, err)
	} else if show(got) != want || len(got.Files[0].Doubts) > 0 {
		t.Errorf("%.100q: got %s with the doubts %q, want %s", text, show(got), got.Files[0].Doubts, want)
	}
}

func TestEveryFormatIsReadBehindEveryPrefix(t *testing.T) {
	const stamp, short = "2030-01-31T12:00:09.123456789Z ", "500ms 192.0.2.1 for:250ms"
	for _, prefix := range []string{
		stamp + "stdout F ", stamp, "[pod/edge-1/main] ", "[pod/edge-1/main] " + stamp,
		"edge-1  | ", "\x1b[36medge-1  | \x1b[0m" + stamp, "\x1b[33;1medge_1 |\x1b[0m ",
		"Jan  3 12:00:09 10.0.0.5 edge[17]: ", "<134>Jan 31 12:00:09 edge[17]: ", "2030-01-31T13:00:09+0100 lb edge: ", "<6>",
		"<134>1 " + stamp + "10.0.0.5 edge - - - ", "<134>1 " + stamp + `lb edge 17 - [meta x="a\]"] `,
		"access.log.1:", "12:", "logs/access.log:2500:", "pods/0.log:7:" + stamp + "stdout F ",
	} {
		for line, want := range map[string]string{
			combined: "0s 192.0.2.1", from("client.test"): "0s client.test", inDocker(combined): "0s 192.0.2.1", ingress: "-2s 192.0.2.1 for:2.25s",
			envoy: short, caddy: short, traefik: short, alb: short, strings.SplitN(haproxy, ": ", 2)[1]: short,
			`{"time":"` + noon + `","tenant":"a"}`: "0s a",
		} {
			wantRequests(t, lines(prefix+"starting", prefix+line), "utc", want)
		}
	}
}

func TestALineThatAContainerRuntimeSplitIsJoined(t *testing.T) {
	cut := strings.Index(envoy, " 200") + 1
	wantRequests(t, lines(noon+" stdout P "+envoy[:cut], noon+" stderr F a warning", noon+" stdout P "+envoy[cut:], noon+" stdout F"), "", "500ms 192.0.2.1 for:250ms")

	long := strings.Replace(caddy, "*/*", strings.Repeat("x", 20_000), 1)
	wantRequests(t, lines(`{"log":`+quoted(long[:16<<10])+`,"stream":"stdout"}`, inDocker(long[16<<10:])), "", "500ms 192.0.2.1 for:250ms")
}

func TestTheClientIsFoundByTheShapeOfItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"2030-01-31 12:00:00,037 - gunicorn.access - INFO - " + combined:       "0s 192.0.2.1",
		"INFO:gunicorn.access:" + combined:                                     "0s 192.0.2.1",
		strings.Replace(combined, "ann", "Ann - Sales", 1):                     "0s 192.0.2.1",
		"a.log:" + from("2001:db8::7"):                                         "0s 2001:db8::7",
		from("2001:db8::7"):                                                    "0s 2001:db8::7",
		"7:" + from("2001:db8::7"):                                             "0s 2001:db8::7",
		"api.test:443 " + from("client.test"):                                  "0s client.test",
		inDocker("Jan 31 12:00:09 lb nginx: " + from("client.test")):           "0s client.test",
		lines("1999:"+combined, "2000:"+combined, "2001:"+from("2001:db8::7")): "0s 192.0.2.1; 0s 192.0.2.1; 0s 2001:db8::7",
	} {
		wantRequests(t, text, "", want)
	}
	wantRequests(t, "a.log:api.test:443 "+combined, "tenant=prefix", "0s api.test:443")
}

func TestALineThatCannotBeReadWithCertaintyIsABadRow(t *testing.T) {
	for line, want := range map[string]string{
		"12:00:00,037 - INFO - " + from("worker"):             "which word is the client",
		"12:00:00 - 10.0.0.5 - INFO - " + combined:            "which word is the client",
		"12:00:00 - 10.0.0.5 - INFO - " + from("client.test"): "which word is the client",
		"my access.log:" + combined:                           "which word is the client",
		"access.log-" + combined:                              "which word is the client",
		from("192.0.2.1 api.test"):                            "which word is the client",
		noon + " stdout F " + combined[:35]:                   "format of the others",
		noon + " stdout P " + combined:                        "cut off",
	} {
		_, err := Read(t.Context(), stdin, options(lines(combined, line), ""))
		if err == nil || !strings.Contains(err.Error(), "stdin:2:") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}

func TestIngressNginxHasDurationsAndMessagesOfItsOwn(t *testing.T) {
	wantRequests(t, lines(ingress, "-------", "NGINX Ingress controller", "  Release:       v1.12.0", "  nginx version: nginx/1.25.5",
		`I0131 12:00:01.123456       7 controller.go:100] "Backend reloaded"`, `W0131 12:00:01.123456       7 store.go:9] a - b [c] "d"`,
		"[192.0.2.9] [31/Jan/2030:12:00:01 +0000] TCP 200 5 5 0.001"), "", "-2s 192.0.2.1 for:2.25s")
}

func TestSpellingsOfForwardedAddresses(t *testing.T) {
	wantRequests(t, cloudFrontHeader+strings.TrimSuffix(cloudFront, "-")+`10.1.1.1,\x20198.51.100.7`, "tenant=address:x-forwarded-for+client:1 duration=", "1s 198.51.100.7")
	wantRequests(t, lines(`"10.1.1.1, 198.51.100.7" `+combined, `"-" `+combined), "tenant=address:prefix+client:1", "0s 198.51.100.7; 0s 192.0.2.1")
}

func TestTraefiksRequestCountIsNotATotal(t *testing.T) {
	wantRequests(t, strings.Replace(traefik, "{", `{"RequestCount":7,`, 1), "", "500ms 192.0.2.1 for:250ms")
}

func TestNoRequestIsLostInSilence(t *testing.T) {
	const v6 = "2001:db8::7"
	for text, want := range map[string]string{
		lines("a-1 | "+combined, "b-1 | "+strings.Replace(caddy, "HTTP/", "", 1)): "a request of another format, Caddy access log",
		lines("a-1 | "+caddy, "b-1 | "+combined):                                  "a request of another format, combined access log",
		lines(combined, combined+combined):                                        "more than one request",
		lines(combined, combined[:60]+combined):                                   "more than one request",
		lines(combined, "a.log-"+from(v6)):                                        "which word is the client",
	} {
		if _, err := Read(t.Context(), stdin, options(text, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	wantRequests(t, lines("1:"+from(v6), "2:"+from(v6), "a.log:"+from(v6)), "", "0s "+v6+"; 0s "+v6+"; 0s "+v6)
	a, b := "[pod/a/main] "+noon+" stdout ", "[pod/b/main] "+noon+" stdout "
	wantRequests(t, lines(a+"P "+combined[:5], b+"F "+from(v6), a+"F "+combined[5:]), "", "0s "+v6+"; 0s 192.0.2.1")
}
