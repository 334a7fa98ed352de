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
	repeatsLast = regexp.MustCompile(`^(?:\S+ )?(?:last message repeated|Last message '.*' repeated) (\d{1,9}) times?(?: ---|, suppressed by syslog-ng on \S+)?$`)
	// dropsLines matches the reports of rsyslog, journald, Heroku, nginx, HAProxy and admit's proxy.
	dropsLines = regexp.MustCompile(`due to rate-limiting|Suppressed \d+ messages|missed \d+ messages|\d+ (messages|events?) dropped` +
		`|while logging (to syslog|request)|failed in logger #|dropped log lines`)
)

// cutRepeats returns the message that a line without prefixes stands for, and how often. The message is "" if it is
// that of the line before.
func cutRepeats(line string) (message string, times int) {
	if !strings.Contains(line, " repeated ") {
		return line, 1
	}
	if m := repeatsOwn.FindStringSubmatch(line); m != nil {
		times, _ = strconv.Atoi(m[1])
		return trim(m[2]), times
	}
	if m := repeatsLast.FindStringSubmatch(line); m != nil {
		times, _ = strconv.Atoi(m[1])
		return "", times
	}
	return line, 1
}

// lastRequest is what repeat needs besides fileReader.row.
type lastRequest struct {
	at   int64
	from Source
	// current is false once another line has followed.
	current bool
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
	switch {
	case !r.repeatsLast:
	case r.previous.current:
		return r.repeat(r.times)
	case r.line == 1:
		r.doubt("requests may be missing, since the file starts with repeats of a line that it lacks")
	}
	return nil
}
