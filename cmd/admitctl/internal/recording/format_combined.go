package recording

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
)

// This file splits the combined log format, and ingress-nginx's extension of it.

var (
	errNoClient    = errors.New("cannot tell which word is the client; remove the text before it, or pass --pattern")
	errTwoRequests = errors.New("the line has more than one request; add the missing line break")
	// timeAndRequest matches the middle of an access line.
	timeAndRequest = regexp.MustCompile(`\[\d\d/\w{3}/\d{4}:[^]]*\] "`)
)

// splitCombined reads the following. It may end after the bytes, or have more words at either end.
//
//	client - user [time] "method path protocol" status bytes "referer" "user_agent"
func splitCombined(t *table, line string) error {
	start, end, found := strings.Cut(line, `] "`)
	bracket := strings.LastIndex(start, " [")
	if !found || bracket < 0 || !strings.Contains(start[:bracket], " - ") || strings.IndexAny(start[bracket:], digits) != len(" [") || line[0] == '{' {
		return errOtherLine
	}
	before, client, user, found := cutClient(start[:bracket])
	switch {
	case strings.Count(before, `"`)%2 != 0 || strings.Count(client, `"`)%2 != 0: // a message or a cell that quotes a request
		return errOtherLine
	case !found:
		return errNoClient
	case strings.Contains(end, `] "`) && timeAndRequest.MatchString(end):
		return errTwoRequests
	case before != "":
		t.put("prefix", strings.Trim(lastList(before), `"`))
	}
	t.put("client", strings.Trim(client, `"`))
	t.put("user", strings.Trim(user, `"`))
	t.put("time", start[bracket+len(" ["):])
	_, request, rest, err := cutWord(line[len(start)+len("] "):])
	putRequest(t, request)
	names := [...]string{"status", "bytes", "referer", "user_agent"}
	for i := 0; rest != ""; i++ {
		var name, value string
		name, value, rest, err = cutWord(rest)
		if i < len(names) && name == "" {
			t.put(names[i], value)
		} else if extra := "extra" + strconv.Itoa(i+1-len(names)); name == "" {
			t.put(extra, value)
		} else if t.column(extra).wanted || t.column(name).present { // a value with =, such as base64
			t.put(extra, name+"="+value)
		} else {
			t.put(name, value)
		}
	}
	return err
}

// cutClient splits "[words] client - user". A logger's words can have " - " between them too, and a user's name can
// contain anything. So after other words the client must be an address, and the only one that " - " follows.
func cutClient(text string) (before, client, user string, found bool) {
	const dash = " - "
	for end := 0; ; end++ {
		next := strings.Index(text[end:], dash)
		if next < 0 {
			return "", "", "", false
		}
		end += next
		client, user = lastList(text[:end]), text[end+len(dash):]
		before = strings.TrimSpace(text[:end-len(client)])
		isLast := !strings.Contains(text[end+1:], dash)
		if endsWithAddress(strings.Trim(client, `"`)) {
			return before, client, user, isLast || before == "" || user == "- -"
		}
		if isLast {
			return before, client, user, isHostName(client) && (before == "" || isVirtualHost(before))
		}
	}
}

// isHostName reports whether a word that is no address can stand for a client. It cannot if it is an address with other
// text stuck to it.
func isHostName(word string) bool {
	endsLikeAddress := strings.HasSuffix(strings.TrimRight(word, digits), ".") && strings.Trim(word, digits+".") != ""
	return word == "unix:" || (!strings.Contains(word, ":") && !endsLikeAddress)
}

// isVirtualHost matches host:port, with which Apache's vhost_combined starts.
func isVirtualHost(text string) bool {
	host, port, found := strings.Cut(text, ":")
	return found && !strings.Contains(host, " ") && strings.Trim(port, digits) == ""
}

// lastList returns the last word of a text, with the words that commas join to it.
func lastList(text string) string {
	start := strings.LastIndexByte(text, ' ')
	for start > 0 && text[start-1] == ',' {
		start = strings.LastIndexByte(text[:start], ' ')
	}
	return text[start+1:]
}

// splitIngress reads ingress-nginx's default format, which has these fields after the combined ones:
//
//	request_length request_time [upstream] [alternative_upstream] ...
func splitIngress(t *table, line string) error {
	if err := splitCombined(t, line); err != nil {
		return err
	}
	if !strings.HasPrefix(t.column("extra3").value, "[") || !strings.HasPrefix(t.column("extra4").value, "[") {
		return errOtherLine
	}
	t.put("request_time", t.get("extra2"))
	return nil
}
