package recording

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// This file splits the logs of Envoy, HAProxy and AWS's Application Load Balancer.

var errCutOff = errors.New("the line has too few fields; it may be cut off")

// putRequest splits "GET /path?query HTTP/1.1". Proxies can log a whole URL in place of the path.
func putRequest(t *table, request string) {
	method, target, _ := strings.Cut(request, " ")
	target, _, _ = strings.Cut(target, " ")
	if _, rest, isURL := strings.Cut(target, "://"); isURL && !strings.HasPrefix(target, "/") {
		_, path, _ := strings.Cut(rest, "/")
		target = "/" + path
	}
	path, _, _ := strings.Cut(target, "?")
	t.put("method", method)
	t.put("path", path)
	t.put("uri", target)
}

// cutField takes value or "value" from the start of a text. Unlike in cutWord, a backslash or = has no meaning.
func cutField(text string) (value, rest string, _ error) {
	if !strings.HasPrefix(text, `"`) {
		value, rest, _ = strings.Cut(text, " ")
		return value, rest, nil
	}
	if value, rest, found := strings.Cut(text[1:], `" `); found {
		return value, rest, nil
	}
	if value, closed := strings.CutSuffix(text[1:], `"`); closed {
		return value, "", nil
	}
	return "", "", errQuote
}

// putFields stores the leading fields of text in the columns with the given names, and returns the rest. It skips a
// field whose name is "-".
func putFields(t *table, text string, names []string) (rest string, err error) {
	for _, name := range names {
		if text == "" {
			return "", errCutOff
		}
		var value string
		value, text, err = cutField(text)
		if err != nil {
			return "", err
		}
		if name != "-" {
			t.put(name, value)
		}
	}
	return text, nil
}

var (
	envoyFields = strings.Fields("status response_flags bytes_received bytes_sent duration upstream_service_time client user_agent request_id authority upstream_host")
	// Istio's default format has three more fields after the flags.
	istioFields = strings.Fields("status response_flags response_code_details - - bytes_received bytes_sent duration upstream_service_time client user_agent request_id authority upstream_host")
)

// splitEnvoy reads the following, and any further fields. The client is X-Forwarded-For.
//
//	[start_time] "method path protocol" status flags received sent duration upstream_time "client" "agent" "id" "authority" "upstream"
func splitEnvoy(t *table, line string) error {
	start, rest, found := strings.Cut(line, `Z] "`)
	if !found || len(start) != len("[2030-01-31T12:00:00.000") || start[0] != '[' {
		return errOtherLine
	}
	t.put("start_time", line[1:len(start)+len("Z")])
	request, rest, found := strings.Cut(rest, `" `)
	if !found {
		return errQuote
	}
	putRequest(t, request)
	names := envoyFields
	if words := strings.SplitN(rest, " ", 4); len(words) == 4 && strings.Trim(words[2], digits) != "" {
		names = istioFields
	}
	rest, err := putFields(t, rest, names)
	for i := 1; err == nil && rest != ""; i++ {
		rest, err = putFields(t, rest, []string{"extra" + strconv.Itoa(i)})
	}
	return err
}

var haproxyTimers = regexp.MustCompile(`^(-?\d+/){2,4}\+?-?\d+$`)

// splitHAProxy reads the HTTP and TCP formats. The last timer is the whole duration.
//
//	client:port [time] frontend backend/server timers status bytes ... {captured|headers} "method path protocol"
func splitHAProxy(t *table, line string) error {
	start, date, rest := cutHAProxyDate(line)
	words := strings.SplitN(rest, " ", 6)
	isRequest := len(words) >= 3 && haproxyTimers.MatchString(words[2]) && !strings.HasPrefix(line, "{")
	switch {
	case !isRequest && strings.Contains(line, " HTTP/"):
		return errors.New("the request has neither the HTTP nor the TCP format; for a log-format of your own, pass --pattern")
	case !isRequest:
		return errOtherLine
	case len(words) < 6:
		return errCutOff
	}
	client := lastList(start)
	client = client[:max(strings.LastIndexByte(client, ':'), 0)] // an IPv6 address has no brackets
	if !endsWithAddress(client) && !isHostName(client) {
		return errNoClient
	}
	t.put("client", client)
	t.put("time", date)
	t.put("frontend", words[0])
	t.put("backend", words[1])
	total, early := strings.CutPrefix(words[2][strings.LastIndexByte(words[2], '/')+1:], "+")
	t.put("duration", strings.TrimPrefix(total, "-"))
	if early {
		t.doubt = "durations are too short, because option logasap logs a request before it ends"
	}
	if strings.Count(words[2], "/") == 2 { // the TCP format
		return nil
	}
	t.put("status", words[3])
	t.put("bytes", strings.TrimPrefix(words[4], "+"))
	before, request, found := strings.Cut(words[5], ` "`)
	if !found {
		return errCutOff
	}
	if _, captured, found := strings.Cut(before, "{"); found {
		captured, _, _ = strings.Cut(captured, "}")
		for i, value := range strings.Split(captured, "|") {
			t.put("header"+strconv.Itoa(i+1), value)
		}
	}
	request, _, _ = strings.Cut(request, `"`) // HAProxy cuts a long line before its closing quote
	putRequest(t, request)
	return nil
}

// cutHAProxyDate splits a line at its first " [DATE] ".
func cutHAProxyDate(line string) (before, date, after string) {
	const length = len("31/Jan/2030:12:00:00.000")
	for at := 0; ; {
		next := strings.Index(line[at:], " [")
		if next < 0 {
			return "", "", ""
		}
		at += next + len(" [")
		if rest := line[at:]; len(rest) > length && rest[2] == '/' && strings.HasPrefix(rest[length:], "] ") {
			return line[:at-len(" [")], rest[:length], rest[length+len("] "):]
		}
	}
}

var (
	albTypes  = map[string]bool{"http": true, "https": true, "h2": true, "grpcs": true, "ws": true, "wss": true}
	albBefore = strings.Fields("type time elb client target - - - status target_status received_bytes sent_bytes")
	albAfter  = strings.Fields("- - target_group_arn trace_id domain_name - - request_creation_time")
)

// splitALB reads an Application Load Balancer's entry up to request_creation_time. Its time field is when the
// response was sent.
func splitALB(t *table, line string) error {
	kind, rest, _ := strings.Cut(line, " ")
	if !albTypes[kind] || !strings.Contains(rest, "Z app/") {
		return errOtherLine
	}
	rest, err := putFields(t, line, albBefore)
	if err != nil {
		return err
	}
	if client := t.column("client"); !strings.HasPrefix(client.value, "[") { // an IPv6 address may have no brackets
		client.value = client.value[:max(strings.LastIndexByte(client.value, ':'), 0)]
	}
	for _, name := range [...]string{"request", "user_agent"} { // these escape their quotes
		var value string
		_, value, rest, err = cutWord(rest)
		if name == "request" {
			putRequest(t, value)
		} else {
			t.put(name, value)
		}
	}
	if err == nil {
		_, err = putFields(t, rest, albAfter)
	}
	if err != nil {
		return err
	}
	end, endErr := time.Parse(time.RFC3339, t.get("time"))
	start, startErr := time.Parse(time.RFC3339, t.get("request_creation_time"))
	if endErr != nil || startErr != nil {
		return errors.New("expected times such as 2030-01-31T12:00:00.000000Z in time and request_creation_time")
	}
	t.put(albDuration, strconv.FormatInt(max(end.Sub(start).Microseconds(), 0), 10))
	return nil
}

const albDuration = "time minus request_creation_time"
