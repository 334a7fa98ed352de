package recording

import (
	"regexp"
	"strings"
)

// This file removes what grep, syslog and container platforms put before a log's lines.

var (
	color = regexp.MustCompile(`^\x1b\[[\d;]*[mK]`)
	// syslogHeader matches a priority, with the rest of the header if that follows RFC 5424.
	syslogHeader = regexp.MustCompile(`^<\d{1,3}>(1 (\S+ ){5}(-|(\[(\\.|[^\]\\])*\])+) \x{feff}?)?`)
	syslogTime   = regexp.MustCompile(`^[A-Z][a-z]{2} [ \d]?\d \d\d:\d\d:\d\d(\.\d+)? `)
	// ipv6Start matches a number that can be the first group of a client's IPv6 address.
	ipv6Start = regexp.MustCompile(`^([23]\d{3}|64):[\da-fA-F]*:`)
	// ipv6Rest matches what is left of an IPv6 address without its first group, unless that could be a whole address.
	ipv6Rest = regexp.MustCompile(`^(:[\da-f]|([\da-f]{1,3}|[014-9a-e][\da-f]{3}):[\da-f]*:)`)
	// stuckIPv6 matches a word, such as grep's "access.log-" before a context line, that runs into an IPv6 address.
	stuckIPv6 = regexp.MustCompile(`^[^: ]*[-,][23f][\da-f]{3}:[\da-f]*:`)
)

const digits = "0123456789"

// prefixes removes the prefixes from the lines of one file, in order.
type prefixes struct {
	// numbered is true if the lines have the numbers of grep -n.
	numbered bool
	// parts has the start of a line that a container runtime has split, by source and stream.
	parts map[string][]byte
}

// hasLineNumbers reports whether most lines have grep's numbers. One line cannot tell, because 2001:db8::7 may be line 2001.
func hasLineNumbers(lines []string) bool {
	balance := 0
	for _, line := range lines {
		line = cutFileName(trim(line))
		if cutLineNumber(line) != line && !ipv6Start.MatchString(line) {
			balance++
		} else if line != "" {
			balance--
		}
	}
	return balance > 0
}

// remove returns a line without its prefixes, or "" if the line continues in a later one. shared is true if the line
// comes from syslog or a container, where a program's other output stands between its requests.
func (p *prefixes) remove(line string) (_ string, shared bool) {
	whole := strings.TrimLeft(line, "\ufeff \t")
	line = cutFileName(whole)
	source, _, _ := strings.Cut(whole[:len(whole)-len(line)], ":")
	if p.numbered {
		line = cutLineNumber(line)
	}
	for {
		word, rest, _ := strings.Cut(line, " ")
		stamp := ""
		if len(word) == len("Jan") {
			stamp = syslogTime.FindString(line)
		}
		switch {
		case word == "" || word[0] == '{':
			return trim(line), shared
		case word[0] == '\x1b':
			rest = line[len(color.FindString(line)):]
		case word[0] == '<':
			rest = line[len(syslogHeader.FindString(line)):]
		case strings.HasPrefix(word, "[pod/"): // kubectl logs --prefix
			source = word
		case startsWithTimestamp(word):
			if stream, text, partial, found := cutCRI(rest); found {
				return trim(cutFileName(p.join(source+stream, text, partial))), true
			}
			rest = cutSyslogTag(rest)
		case stamp != "":
			rest = cutSyslogTag(line[len(stamp):])
		case strings.HasPrefix(strings.TrimLeft(rest, " "), "|"): // docker compose logs
			_, rest, _ = strings.Cut(rest, "|")
		default:
			rest = line
		}
		if len(rest) == len(line) {
			return trim(cutFileName(line)), shared
		}
		line, shared = strings.TrimLeft(rest, " "), true
	}
}

// join returns the whole line once it has the last part, and until then "".
func (p *prefixes) join(stream, text string, partial bool) string {
	start, continued := p.parts[stream]
	switch {
	case partial && len(start) <= maxLine:
		if p.parts == nil {
			p.parts = map[string][]byte{}
		}
		p.parts[stream] = append(start, text...)
		return ""
	case continued:
		delete(p.parts, stream)
		return string(start) + text
	}
	return text
}

// cutCRI splits what follows the time in a log of containerd or CRI-O, such as "stdout F text".
func cutCRI(line string) (stream, text string, partial, found bool) {
	stream, text, _ = strings.Cut(line, " ")
	tag, text, _ := strings.Cut(text, " ")
	return stream, text, tag == "P", (stream == "stdout" || stream == "stderr") && (tag == "P" || tag == "F")
}

// cutSyslogTag removes "host program: " or "program[pid]: ".
func cutSyslogTag(line string) string {
	first, rest, _ := strings.Cut(line, " ")
	second, message, _ := strings.Cut(rest, " ")
	program, isTag := strings.CutSuffix(second, ":")
	switch {
	case strings.HasPrefix(first, "{"):
		return line
	case strings.HasSuffix(first, "]:"):
		return rest
	case isTag && !strings.Contains(program, ":"):
		return message
	}
	return line
}

func startsWithTimestamp(text string) bool {
	return len(text) >= len("2030-01-31T12:00:00") && text[4] == '-' && text[10] == 'T' && text[13] == ':' && text[16] == ':'
}

// cutFileName removes grep's "access.log:", and a logger's "INFO:name:". It leaves times, IPv6 addresses and host:port.
func cutFileName(line string) string {
	for !startsWithTimestamp(line) {
		end := strings.IndexAny(line, ": \t\"=[{<#")
		if end < 0 || line[end] != ':' || strings.Trim(line[:end], digits+"abcdefABCDEF") == "" {
			break
		}
		if afterPort := strings.TrimLeft(line[end+1:], digits); afterPort == "" || afterPort[0] == ' ' || afterPort[0] == ',' || stuckIPv6.MatchString(line) {
			break
		}
		line = line[end+1:]
	}
	return line
}

func cutLineNumber(line string) string {
	if rest, found := strings.CutPrefix(strings.TrimLeft(line, digits), ":"); found && line[0] != ':' && line[0] != '0' &&
		!(ipv6Start.MatchString(line) && ipv6Rest.MatchString(rest)) {
		return cutFileName(rest)
	}
	return line
}
