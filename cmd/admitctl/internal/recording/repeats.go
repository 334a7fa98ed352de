package recording

import (
	"regexp"
	"strconv"
	"strings"
)

// This file handles loggers that write one line for several, or report that they dropped some.

var (
	// repeatsOwn is rsyslog's line, which quotes the message.
	repeatsOwn = regexp.MustCompile(`^message repeated (\d{1,9}) times: \[ ?(.*)\]$`)
	// repeatsLast is the line of sysklogd, the BSDs and macOS, which may follow a host's name, or of syslog-ng.
	repeatsLast = regexp.MustCompile(`^(?:--- |(\S+) (?:--- )?)?(?:last message repeated|Last message '.*' repeated) (\d{1,9}) times?(?: ---|, suppressed by syslog-ng on \S+)?$`)
	// dropsLines matches the reports of rsyslog, journald, Heroku, nginx, HAProxy and admit's proxy.
	dropsLines = regexp.MustCompile(`due to rate-limiting|Suppressed \d+ messages|missed \d+ messages|\d+ (messages|events?) dropped` +
		`|while logging (to syslog|request)|failed in logger #|dropped log lines`)
)

// repeats is what a line says of how often its message was logged.
type repeats struct {
	times int
	// ofLast means that the message is the previous one of host, which is "" if the line names none.
	ofLast bool
	host   string
}

// mayRepeat rules out most lines. It leaves out the word's spaces, because a search stops at each match of its first byte.
func mayRepeat(line string) bool { return strings.Contains(line, "repeated") }

// cutRepeats returns the message that a line without prefixes stands for, or "" if it has none of its own.
func cutRepeats(line string) (message string, _ repeats) {
	if !mayRepeat(line) {
		return line, repeats{}
	}
	if m := repeatsOwn.FindStringSubmatch(line); m != nil {
		times, _ := strconv.Atoi(m[1])
		return trim(m[2]), repeats{times: times}
	}
	if m := repeatsLast.FindStringSubmatch(line); m != nil {
		times, _ := strconv.Atoi(m[2])
		return "", repeats{times, true, m[1]}
	}
	return line, repeats{}
}

// lastRequest is what repeat needs besides fileReader.row.
type lastRequest struct {
	at   int64
	from Source
	// current is false once another line has followed.
	current bool
	// text is the last whole line that had a message, which need not be a request.
	text string
}

// repeat adds copies of the request that was added last.
func (r *fileReader) repeat(copies int) error {
	r.note("requests that the logger wrote as repeats are counted in full")
	for range copies {
		r.requests++
		if err := r.out.add(moment{r.previous.at, r.name, r.line}, r.previous.from, &r.row); err != nil {
			return err
		}
	}
	return nil
}

// repeatLast handles a line that has no message of its own.
func (r *fileReader) repeatLast() error {
	switch host := r.repeats.host; {
	case !r.repeats.ofLast:
	case r.previous.text == "" || (host != "" && !strings.Contains(r.previous.text, " "+host+" ")):
		r.doubt("left out, repeats that do not follow their message, which may be a request; give each host a file of its own")
	case r.previous.current:
		return r.repeat(r.repeats.times)
	}
	return nil
}
