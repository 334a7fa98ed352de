package recording

import (
	"strings"
	"testing"
)

func TestLinesThatStandForSeveralRequests(t *testing.T) {
	const host, nginx = "Jan 31 12:00:00 web ", "Jan 31 12:00:00 web nginx: "
	request := nginx + combined
	repeated := func(message string) string { return nginx + "message repeated 24 times: [ " + message + "]" }
	for _, c := range []struct {
		text, flags string
		requests    int
		doubt       string
	}{
		{lines(request, repeated(combined), request), "", 26, ""},
		{repeated(combined), "", 24, ""},
		{lines(request, repeated("reopening logs")), "", 1, ""},
		{repeated(caddy), "", 24, ""},
		{lines(inDocker(request), inDocker(repeated(combined)), inDocker(host+"last message repeated 2 times")), "", 27, ""},
		{lines(nginx+"1896091207.5 ann", repeated("1896091207.5 ann"), host+"last message repeated 2 times"), `pattern:nginx:\s(?P<time>\S+)\s(?P<client>\w+)$`, 27, ""},
		{lines(request, host+"last message repeated 3 times", host+"last message repeated 1 time"), "", 5, ""},
		{lines(request, "Jan 31 12:00:00 --- last message repeated 3 times ---"), "", 4, ""},
		{lines(request, nginx+"Last message '192.0.2.1 - - [31/Ja' repeated 3 times, suppressed by syslog-ng on web"), "", 4, ""},
		{lines(request, host+"cron: started", host+"last message repeated 3 times"), "", 1, ""},
		{request + ` "message repeated 24 times: [ x]"`, "", 1, ""},
		{lines(host+"last message repeated 3 times", request), "", 1, "do not follow their message"},
		{lines(request, "Jan 31 12:00:00 db last message repeated 500 times"), "", 1, "do not follow their message"},
		{lines(request, "Jan 31 12:00:00 db cron: started", host+"last message repeated 3 times"), "", 1, "do not follow their message"},
		{lines(request, host+"--- last message repeated 3 times ---"), "", 4, ""},
		{lines(request, host+"rsyslogd: imuxsock[pid 7]: 90 messages lost due to rate-limiting"), "", 1, "dropped log lines"},
		{lines(request, host+"systemd-journald[3]: Suppressed 90 messages from nginx.service"), "", 1, "dropped log lines"},
		{lines(combined, "2030/01/31 12:00:01 [alert] 7#7: send() failed (11: Try again) while logging to syslog"), "", 1, "dropped log lines"},
		{lines(haproxy, "12 events dropped"), "utc", 1, "dropped log lines"},
		{`{"time": "` + noon + `", "tenant": "a", "SampleInterval": 100}`, "", 1, "sampleinterval"},
	} {
		got, err := Read(t.Context(), stdin, options(c.text, c.flags))
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
			continue
		}
		if doubts := got.Files[0].Doubts; got.Len() != c.requests || len(doubts) != min(len(c.doubt), 1) || !strings.Contains(lines(doubts...), c.doubt) {
			t.Errorf("%q: got %d requests and the doubts %q, want %d and %q", c.text, got.Len(), doubts, c.requests, c.doubt)
		}
	}
}
