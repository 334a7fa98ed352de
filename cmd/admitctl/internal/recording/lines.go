package recording

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

var (
	// errOtherLine marks a line that is not in the format at all, as opposed to a damaged row.
	errOtherLine   = errors.New("the line does not have the format of the others")
	errInvalidJSON = errors.New("the line is not valid JSON")
	errQuote       = errors.New("a quote is not closed; the line may be cut off")

	// serverMessage matches what nginx, Apache, Traefik, Envoy, Gunicorn, entrypoint scripts, journalctl and, in the second
	// part, ingress-nginx write between the requests.
	serverMessage = regexp.MustCompile(`^(time=")?\d{4}[-/]\d\d[-/]\d\d|^\[\w{3} \w{3} \d\d |^\[\d{4}-\d\d-\d\d \d|^(DBG|INF|WRN|ERR)\b|^[\w/.-]+\.(env)?sh: |^--` +
		`|^[IWEF]\d{4} \d\d:|^NGINX Ingress controller$|^(Release|Build|Repository|nginx version): |^\[\S+\] ?\[[^]]+\] ?(TCP|UDP) `)
	// requestPart matches what is left of a damaged request.
	requestPart = regexp.MustCompile(`HTTP/|\[\d\d/\w{3}/`)
)

// readLines reads any format but CSV. title is the number of lines above the first row.
func (r *fileReader) readLines(ctx context.Context, text io.Reader, title int) error {
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, maxLine)
	scratch := newTable()
	for r.line = 1; lines.Scan(); r.line++ {
		if err := r.checkpoint(ctx); err != nil {
			return err
		}
		whole := lines.Text()
		r.repeats = repeats{}
		line, shared := r.withoutPrefixes(&r.outer, whole)
		if line == "" {
			if err := r.repeatLast(); err != nil {
				return err
			}
			continue
		}
		r.table.clearRow()
		known := len(r.table.seen)
		line, err := r.splitLine(line)
		mixed, mayBeOther := r.format.isRequest != nil, shared || r.line <= title
		if !errors.Is(err, errDirective) {
			r.previous.current, r.previous.text = false, whole
		}
		switch {
		case errors.Is(err, errDirective):
			err = r.repeatLast()
		case err == nil && (!mixed || r.format.isRequest(r.table)):
			err = r.addRow()
			if err == nil && r.previous.current && r.repeats.times > 1 {
				err = r.repeat(r.repeats.times - 1)
			}
		case err == nil, errors.Is(err, errOtherLine) && (mixed || (mayBeOther && !requestPart.MatchString(line)) || serverMessage.MatchString(line)):
			r.table.forgetAfter(known)
			err = r.skipMessage(line, scratch)
		default:
			err = r.badRow(badValue(r.format.name, line, err))
		}
		if err != nil {
			return err
		}
	}
	if lines.Err() == nil && len(r.outer.parts)+len(r.inner.parts) > 0 {
		r.line--
		return r.badRow(errors.New("the last part of a split line is missing; the file may be cut off"))
	}
	return lines.Err()
}

// skipMessage leaves out a line that is no request of the file's format. If it is one of another format, it is a bad row.
func (r *fileReader) skipMessage(line string, scratch *table) error {
	if other := logFormatOf(line, scratch); other != nil && r.pattern == nil {
		return r.badRow(fmt.Errorf("the line is a request of another format, %s; give each format a file of its own", other.name))
	}
	r.noteOtherLine(line)
	return nil
}

// withoutPrefixes is prefixes.remove, except with --pattern, which describes the whole line. It also unfolds a
// logger's line for repeats, and notes their number.
func (r *fileReader) withoutPrefixes(p *prefixes, whole string) (_ string, shared bool) {
	if r.pattern != nil {
		p, whole = new(prefixes), trim(whole)
		if !mayRepeat(whole) {
			return whole, false
		}
	}
	line, shared := p.remove(whole)
	message, repeated := cutRepeats(line)
	if message != line {
		r.repeats = repeated
	}
	switch {
	case r.pattern == nil:
		return message, shared
	case message == line:
		return whole, false
	case message == "":
		return "", false
	}
	return strings.TrimSuffix(whole, line) + message, false
}

func splitJSON(t *table, line string) error {
	switch {
	case !strings.HasPrefix(line, "{"):
		return errOtherLine
	case !gjson.Valid(line):
		return errInvalidJSON
	}
	putObject(t, "", gjson.Parse(line))
	return nil
}

// putObject gives nested values names such as "request.host". It enters only the objects that a field may need.
func putObject(t *table, prefix string, object gjson.Result) {
	object.ForEach(func(key, value gjson.Result) bool {
		name := prefix + key.Str
		switch {
		case value.IsObject() && t.column(name).parent:
			putObject(t, name+".", value)
		case value.IsArray() && t.column(name).mayForward: // each proxy can add a header of its own
			var lists []string
			for _, list := range value.Array() {
				lists = append(lists, list.String())
			}
			t.put(name, strings.Join(lists, ","))
		case value.IsArray() && t.column(name).wanted: // the values of a header
			t.put(name, value.Get("0").String())
		case value.Type == gjson.String || value.Type == gjson.Null:
			t.put(name, value.Str)
		default:
			t.put(name, value.Raw)
		}
		return true
	})
}

// cutWord takes value, "value", name=value or name="value" from the start of a text.
func cutWord(text string) (name, value, rest string, _ error) {
	if !strings.HasPrefix(text, `"`) {
		value, rest, _ = strings.Cut(text, " ")
		if i := strings.IndexByte(value, '='); i > 0 {
			name, value, text = value[:i], value[i+1:], text[i+1:]
		}
		if !strings.HasPrefix(value, `"`) {
			return name, value, strings.TrimLeft(rest, " "), nil
		}
	}
	escaped := false
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			escaped = true
			i++
		case '"':
			value = text[1:i]
			if escaped {
				if plain, err := strconv.Unquote(text[:i+1]); err == nil {
					value = plain
				}
			}
			return name, value, strings.TrimLeft(text[i+1:], " "), nil
		}
	}
	return "", "", "", errQuote
}
