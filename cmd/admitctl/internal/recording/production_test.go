package recording

import (
	"encoding/json"
	"strings"
	"testing"
)

// These samples follow each format's documentation. Unless its name says otherwise, each request is from 192.0.2.1,
// starts half a second after noon, and takes 250 ms.
const (
	envoy = `[2030-01-31T12:00:00.500Z] "GET /v1/items?a=1 HTTP/1.1" 200 - 0 512 250 249 "192.0.2.1" "curl/8 (x)" "5f1c" "api.test" "10.0.0.9:80"`
	istio = `[2030-01-31T12:00:00.500Z] "GET /v1/items HTTP/2" 200 - via_upstream - "-" 0 512 250 249 "192.0.2.1" "curl" "5f1c" "api" "10.0.0.9:80" outbound|80||api 10.0.0.2:1 - default`

	haproxy    = `Jan 31 12:00:01 lb haproxy[17]: 192.0.2.1:41000 [31/Jan/2030:12:00:00.500] web~ app/s1 1/0/2/240/250 200 512 - - ---- 3/3/1/1/0 0/0 "GET /v1/items?a=1 HTTP/1.1"`
	haproxyTCP = `2001:db8::7:41000 [31/Jan/2030:12:00:00.500] db pg/s1 0/1/250 512 -- 3/3/1/1/0 0/0`

	alb = `h2 2030-01-31T12:00:00.750000Z app/web/1a2b 192.0.2.1:41000 10.0.0.9:80 0.001 0.248 0.001 200 200 34 512 "GET https://api.test:443/v1/items?a=1 HTTP/2.0" "curl \"8\"" ` +
		`TLS_AES_128_GCM_SHA256 TLSv1.3 arn:aws:elasticloadbalancing:eu-west-1:1:targetgroup/app/3c "Root=1-6-a" "api.test" "-" 0 2030-01-31T12:00:00.500000Z "forward" "-" "-" "10.0.0.9:80" "200" "-" "-" TID_1`

	cloudFrontHeader = "#Version: 1.0\n#Fields: date time x-edge-location sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status cs(User-Agent) time-taken x-forwarded-for\n"
	cloudFront       = "2030-01-31\t12:00:01\tFRA2\t512\t192.0.2.1\tGET\td1.cloudfront.net\t/v1/items\t200\tcurl/8%20(x)\t0.250\t-"
	iisHeader        = "#Software: Microsoft Internet Information Services 10.0\n#Version: 1.0\n#Date: 2030-01-31 12:00:00\n" +
		"#Fields: date time s-ip cs-method cs-uri-stem cs-uri-query s-port cs-username c-ip cs(User-Agent) sc-status time-taken\n"
	iis = "2030-01-31 12:00:01 10.0.0.9 GET /v1/items a=1 443 ann 192.0.2.1 curl/8+(x) 200 250"
)

func quoted(text string) string {
	data, _ := json.Marshal(text)
	return string(data)
}

func inDocker(line string) string {
	return `{"log":` + quoted(line+"\n") + `,"stream":"stdout","time":"2030-01-31T12:00:07.5Z"}`
}

func from(clients string) string { return strings.Replace(combined, "192.0.2.1", clients, 1) }

const (
	usual     = "500ms 192.0.2.1 category:/v1/items for:250ms"
	ownFormat = `pattern:^(?P<time>\S+)\s(?P<client>\S+)\stook=(?P<duration>\S+)`
	pageRules = "descriptors:customer=header:user/customer=header:user,path=path:path/remote_address=address:client/site=value:a%2Fb"
)

var productionLogs = []readableFile{
	{"Envoy", lines("[2030-01-31 12:00:00.001][1][info][main] starting", envoy, "[2030-01-31 12:00:01.001][1][warning][main] draining"), "category=path", usual, "Envoy access log|not requests: 2 lines"},
	{"Envoy with a header", envoy + ` "acme"`, "tenant=extra1 duration=", "500ms acme", ""},
	{"Istio", istio, "category=path", usual, "Envoy"},
	{"HAProxy", lines("Proxy web started.", haproxy, "192.0.2.9:1 [31/Jan/2030:12:00:00.700] web/1: SSL handshake failure"), "utc category=path", usual, "HAProxy log|not requests: 2 lines"},
	{"HAProxy's captures", strings.Replace(haproxy, ` "GET`, ` {198.51.100.7, 203.0.113.5|acme} {nginx} "GET`, 1), "utc tenant=address:header1+client:2 category=header2 duration=", "500ms 198.51.100.7 category:acme", ""},
	{"HAProxy's TCP format", haproxyTCP, "utc", "500ms 2001:db8::7 for:250ms", ""},
	{"HAProxy over syslog", lines(`<134>1 `+noon+` lb haproxy 17 - [meta x="1"] `+haproxyTCP, "<6>"+haproxyTCP), "utc duration=", "500ms 2001:db8::7; 500ms 2001:db8::7", ""},
	{"ALB", alb, "category=path", usual, "Application Load Balancer"},
	{"ALB over IPv6", strings.Replace(alb, "192.0.2.1", "2001:db8::7", 1), "", "500ms 2001:db8::7 for:250ms", ""},
	{"CloudFront", cloudFrontHeader + cloudFront, "category=path", "1s 192.0.2.1 category:/v1/items for:250ms", "W3C log|minus time-taken|in seconds"},
	{"IIS", iisHeader + lines(iis, "#Fields: time date c-ip time-taken", "12:00:02 2030-01-31 192.0.2.2 1000"), "", "1s 192.0.2.1 for:250ms; 1s 192.0.2.2 for:1s", "IIS log|in milliseconds"},
	{"IIS without its name", lines("#Fields: date time s-ip c-ip cs(X-Forwarded-For) time-taken", "2030-01-31 12:00:01 10.0.0.9 10.0.0.1 1.1.1.1,+192.0.2.1 250"),
		"tenant=address:cs(X-Forwarded-For)", "1s 192.0.2.1 for:250ms", "IIS log"},
	{"IIS by user", iisHeader + iis, "tenant=user duration=", "1s ann", ""},
	{"Gunicorn", lines(combined, "[2030-01-31 12:00:01 +0000] [7] [INFO] Booting worker with pid: 7"), "", "0s 192.0.2.1", "not requests: 1 line"},

	{"Docker", lines(inDocker("/docker-entrypoint.sh: Configuration complete"), inDocker(combined), inDocker(""), inDocker("10-listen.sh: info: done")), "", "0s 192.0.2.1",
		"combined access log in the JSON field log|not requests: 2 lines"},
	{"Docker around JSON", inDocker(`{"team":"acme"}`), "tenant=team", "7.5s acme", "from collected_at"},
	{"Docker around Caddy", inDocker(caddy), "", "500ms 192.0.2.1 for:250ms", "Caddy"},
	{"Docker around a pattern", inDocker(noon + " 192.0.2.1:80 took=1s"), ownFormat, "0s 192.0.2.1 for:1s", "in the JSON field log"},
	{"Loki", `{"labels":{"app":"edge"},"line":` + quoted(envoy) + `,"timestamp":"2030-01-31T12:00:09Z"}`, "category=path", usual, "JSON field line"},
	{"Datadog's archive", `{"date":"2030-01-31T12:00:09Z","service":"edge","message":` + quoted(alb) + `}`, "category=path", usual, "JSON field message"},
	{"Datadog's API", `{"id":"1","attributes":{"timestamp":"2030-01-31T12:00:09Z","message":` + quoted(combined) + `}}`, "", "0s 192.0.2.1", "attributes.message"},
	{"Docker with one tenant", lines(inDocker(combined), inDocker("2030/01/31 12:00:00 [error] 1#1: failed")), "set:tenant=site", "0s site", "in the JSON field log"},
	{"Loki's labels", `{"labels":{"app":"edge"},"line":` + quoted(combined) + `,"timestamp":"2030-01-31T12:00:09Z"}`, "tenant=labels.app", "0s edge", ""},
	{"Docker around HAProxy", `{"log": ` + quoted(haproxyTCP) + `, "time": "` + noon + `"}`, "utc", "500ms 2001:db8::7 for:250ms", "HAProxy log in the JSON"},
	{"a record with a payload", `{"time":"` + noon + `","cost":4,"message":"{\"to\":\"a\"}"}`, "", "0s stdin cost:4", "JSON Lines, 1"},
	{"a record with HAProxy's line", `{"time": "` + noon + `", "tenant": "acme", "raw": ` + quoted(haproxy) + `}`, "", "0s acme", "JSON Lines, 1"},
	{"a record with its own tenant field", `{"time":"2030-01-31T12:00:09Z","customer":"acme","cost":3,"message":` + quoted(combined) + `}`, "tenant=customer", "9s acme cost:3", "JSON Lines, 1"},
	{"a record with a message", `{"time":"2030-01-31T12:00:09Z","tenant":"acme","message":` + quoted(combined) + `}`, "", "9s acme", "JSON Lines, 1"},

	{"a pattern", lines(noon + " 192.0.2.1 took=2s"), ownFormat + " is:end", "-2s 192.0.2.1 for:2s", "matches --pattern|end, minus its duration"},
	{"times from zero", lines("Timestamp,tenant", "0,a", "2.5,b"), "time_s=Timestamp", "-732h0m0s a; -731h59m57.5s b", "in seconds"},
	{"milliseconds from zero", `{"timestamp":27500}`, "time_ms=timestamp", "-731h59m32.5s stdin", ""},
	{"Unix time with its unit", `{"timestamp":1896091200500}`, "time_ms=timestamp", "500ms stdin", ""},

	{"nginx logs the end", combined + " rt=2.4", "duration_s=rt is:end", "-2s 192.0.2.1 for:2.4s", ""},
	{"a short request stays in its second", lines(combined+" rt=0.005", combined+" rt=0.9"), "duration_s=rt is:end", "-1s 192.0.2.1 for:900ms; 0s 192.0.2.1 for:5ms", ""},
	{"a precise end", lines(`{"msec":"1896091200.000","rt":0.005}`, `{"msec":1896091201000,"rt":0.005}`, `{"msec":"2030-01-31T12:00:02.0Z","rt":0.005}`),
		"duration_s=rt", "-5ms stdin for:5ms; 995ms stdin for:5ms; 1.995s stdin for:5ms", ""},
	{"nginx's variables say so", `{"time_iso8601":"` + noon + `","request_time":"2.4"}`, "duration_s=request_time", "-2s stdin for:2.4s", "request's end"},
	{"but not in a table", lines("time_iso8601,duration", noon+",2s"), "", "0s stdin for:2s", ""},
	{"unless the flag differs", `{"time_iso8601":"` + noon + `","request_time":"2.5"}`, "duration_s=request_time is:start", "0s stdin for:2.5s", ""},
	{"a format that tells", envoy, "is:end", "500ms 192.0.2.1 for:250ms", ""},

	{"a list's last address", lines(from("198.51.100.7, 192.0.2.1"), "api.test "+from("198.51.100.7,192.0.2.1:443"), from("[2001:db8::7]:443")), "", "0s 192.0.2.1; 0s 192.0.2.1; 0s 2001:db8::7", ""},
	{"trusted hops", lines(from("10.9.9.9, 198.51.100.7:4000, 192.0.2.1"), from("2001:db8::7")), "tenant=address:client:1", "0s 198.51.100.7; 0s 2001:db8::/64", "the client's address"},
	{"a header from each proxy", strings.Replace(caddy, `"Accept"`, `"X-Forwarded-For":["1.1.1.1","198.51.100.7"],"Accept"`, 1),
		"tenant=address:request.headers.X-Forwarded-For duration=", "500ms 198.51.100.7", ""},
	{"forwarded and peer", lines(combined+` "198.51.100.7"`, combined+` "-"`), "key:ip keys.ip=address:extra1+client:1", "0s 192.0.2.1 keys:ip=12:198.51.100.7; 0s 192.0.2.1 keys:ip=9:192.0.2.1", ""},

	{"descriptors", strings.Replace(combined, "/v1/", "//v%31/", 1), pageRules,
		"0s 192.0.2.1 descriptors:[[{customer ann false false}] [{customer ann false false} {path /v1/items true false}] [{remote_address 192.0.2.1 false false}] [{site a/b false false}]]", "descriptor path: from path"},
	{"a path with its query", envoy, "descriptors:path=header:uri duration=", "500ms 192.0.2.1 descriptors:[[{path /v1/items?a=1 false false}]]", ""},
	{"descriptors without a value", lines(strings.Replace(combined, "ann", "-", 1), strings.Replace(combined, "/v1/", "/../", 1)), pageRules,
		"0s 192.0.2.1 descriptors:[[{remote_address 192.0.2.1 false false}] [{site a/b false false}]]", "its customer has no value|ambiguous path, which forward auth rejects"},
}

func TestDoubts(t *testing.T) {
	second := strings.Replace(combined, ":00 ", ":07 ", 1)
	for _, c := range [][3]string{
		{lines(combined, second), "", ""},
		{envoy, "", ""},
		{from("198.51.100.7, 192.0.2.1"), "", "list of addresses; state your proxies with --column tenant=address:client:HOPS: 1 line"},
		{from("198.51.100.7, 192.0.2.1"), "tenant=address:client:1", ""},
		{lines(from("198.51.100.7, 192.0.2.1"), combined), "descriptors:ip=address:client", "write address:COLUMN:HOPS"},
		{combined + ` "198.51.100.7"`, "", "--column tenant=address:extra1+client:HOPS"},
		{combined + ` "198.51.100.7"`, "descriptors:ip=address:client", "ip=address:extra1+client:HOPS"},
		{combined + ` "192.0.2.1"`, "", ""},
		{strings.Replace(caddy, `"Accept"`, `"X-Forwarded-For":["198.51.100.7"],"Accept"`, 1), "", "address:request.headers.X-Forwarded-For+request.client_ip:HOPS"},
		{lines("time,peer", noon+",192.0.2.1:4000"), "tenant=peer", "tenant has a port"},
		{lines("time", noon), "", "no tenant column, so all requests are from stdin"},
		{lines("time", noon), "set:tenant=a", ""},
		{lines("time,tenant", noon+","), "", "missing in 1 row"},
		{combined + ` 0.25 xff="unknown, 198.51.100.7, 192.0.2.1"`, "", "address:xff+client:HOPS"},
		{"198.51.100.7 " + combined, "", "address:prefix+client:HOPS"},
		{combined + ` "10.0.0.9:80"`, "", ""},
		{strings.Replace(haproxy, "/250", "/+250", 1), "utc", "option logasap"},
		{envoy, "descriptors:path=header:path", "write header:uri"},
		{strings.Replace(envoy, "192.0.2.1", "2001:db8::7", 1), "descriptors:ip=address:client", "counts each address"},
		{lines("start_time,tenant,num_model_requests", "1896091207,a,500"), "", "column num_model_requests, so its rows may be totals"},
		{lines("date,tenant", "2030-01-30,a", "2030-01-31,a"), "utc", "whole minute"},
		{strings.Replace(combined, " 200 ", " 401 ", 1), pageRules, "status 401"},
		{lines("time,tenant", noon+",a", "x,a"), "skip", "bad rows: 1 line (first at line 3)"},
	} {
		got, err := Read(t.Context(), stdin, options(c[0], c[1]))
		if err != nil {
			t.Errorf("%.80q with %s: %v", c[0], c[1], err)
			continue
		}
		if doubts := got.Files[0].Doubts; len(doubts) != min(len(c[2]), 1) || !strings.Contains(lines(doubts...), c[2]) {
			t.Errorf("%.80q with %s: got %q, want %q", c[0], c[1], doubts, c[2])
		}
	}
}

func TestTimesThatMayBeEnds(t *testing.T) {
	for _, c := range []struct {
		text, flags string
		want        bool
	}{
		{combined + " rt=1", "duration_s=rt", true},
		{lines("time,duration", noon+",1s"), "", true},
		{combined + " rt=1", "duration_s=rt is:start", false},
		{combined, "set:duration=1s", false},
		{combined, "", false},
		{envoy, "time=start_time", false},
		{`{"MSEC":1896091200.5,"duration":"1s"}`, "time=MSEC", false},
	} {
		got, err := Read(t.Context(), stdin, options(c.text, c.flags))
		if err != nil || got.Files[0].MayLogEnds != c.want {
			t.Errorf("%.80q with %s: got %+v, %v", c.text, c.flags, got, err)
		}
	}
}

func TestProductionLogsNameTheLineAndTheFix(t *testing.T) {
	for _, c := range [][3]string{
		{lines(envoy, envoy[:80]), "", "stdin:2:|cut off"},
		{haproxy, "", "stdin:1:|--time-zone"},
		{lines(haproxy, haproxy[:120]), "utc", "stdin:2:|cut off"},
		{lines(haproxy, combined[:10]+`"GET / HTTP/1.1"`), "utc", "stdin:2:|pass --pattern"},
		{lines(alb, alb[:200]), "", "stdin:2:|cut off"},
		{iisHeader + iis[:40], "", "stdin:5:|12 fields"},
		{cloudFrontHeader, "", "no requests"},
		{lines(inDocker(combined), inDocker(combined)[:50]), "", "stdin:2:|not valid JSON"},
		{lines(noon+" a took=1s", "something else"), ownFormat, `stdin:2:|"something else"|does not match --pattern`},
		{"nothing matches", ownFormat, "stdin:1:|does not match --pattern"},
		{"a", "pattern:(?P<tenant>a)", "no time column"},
		{"a", "pattern:(a)", "--pattern|named groups"},
		{"a", "pattern:(?P<time>a", "--pattern|missing closing )"},
		{"a", "pattern:" + strings.Repeat("a", 2001), "at most 2000 bytes"},
		{"timestamp\n5", "", "time_s=COLUMN"},
		{"when,time_ms\n" + noon + ",5", "", "--column time="}, // time_ms is as often a latency
		{"t\n-5", "time_s=t", `stdin:2: time "-5"|from 0`},
		{combined, "is:end", "needs each request's duration"},
		{from("unknown"), "tenant=address:client", `stdin:1: tenant "unknown"|IP addresses`},
		{combined, "tenant=address:client:x", "0 to 255 trusted hops"},
		{combined, "cost=address:client", "only the tenant or a key"},
		{combined, "descriptors:customer=user", "--descriptors|KEY=header:NAME"},
		{combined, "descriptors:customer=header:X-Customer", `no column "X-Customer"|in place of headers|are client, user`},
		{combined, "descriptors:a=value:b" + strings.Repeat("/a=value:b", 32), "at most 32 entries"},
	} {
		_, err := Read(t.Context(), stdin, options(c[0], c[1]))
		for part := range strings.SplitSeq(c[2], "|") {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("%.100q with %.40s: got %v, want %s", c[0], c[1], err, part)
			}
		}
	}
}

func TestALongDescriptorKeepsItsStartAndStaysDistinct(t *testing.T) {
	long := "/export/" + strings.Repeat("a", 70_000)
	got, err := Read(t.Context(), stdin, options(lines("time,path", noon+","+long+"1", noon+","+long+"2"), "descriptors:path=path:path"))
	if err != nil {
		t.Fatal(err)
	}
	if a, b := got.Request(0).Descriptors[0][0].Value, got.Request(1).Descriptors[0][0].Value; a == b || !strings.HasPrefix(a, "/export/") {
		t.Errorf("got %.20q and %.20q", a, b)
	}
}
