package provider

const (
	maxKeyBytes   = 40
	maxValueBytes = 1024
	maxDepth      = 32
)

// A visitor receives what a scanner finds. A path is the keys around a value, each after a dot, such as
// ".usage.input_tokens". Arrays are not part of it. The arguments are valid only during the call.
type visitor interface {
	// value gets the start of a string, number or literal as it was written. size is a string's decoded length, or else -1.
	value(path, start []byte, size int64)
	endObject(path []byte)
}

// scanner parses JSON incrementally, in constant memory. It does not validate, and skips text between documents and
// values deeper than maxDepth.
type scanner struct {
	visitor visitor
	path    []byte
	open    []container
	// skipped counts the containers beyond maxDepth.
	skipped int

	wantsKey, inString bool
	text               stringSize
	start              []byte
}

type container struct {
	object     bool
	pathLength int
}

// restart forgets an unfinished document, at the end of a line of a stream.
func (s *scanner) restart() {
	*s = scanner{visitor: s.visitor, path: s.path[:0], open: s.open[:0], start: s.start[:0]}
}

func (s *scanner) scan(data []byte) {
	for i := 0; i < len(data); i++ {
		b := data[i]
		switch {
		case s.inString && s.text.n == 0 && b != '"' && b != '\\':
			i += s.takePlain(data[i:]) - 1
		case s.inString:
			s.inString = s.text.add(b)
			if s.inString {
				s.keep(b)
			} else {
				s.emit(s.text.bytes)
			}
		case b == '{' || b == '[':
			s.begin(b == '{')
		case len(s.open) == 0 || b <= ' ' || b == ':':
		case b == '"':
			s.inString, s.text = true, stringSize{}
		case b == ',':
			s.endLiteral()
			s.wantsKey = s.open[len(s.open)-1].object
		case b == '}' || b == ']':
			s.endLiteral()
			s.end()
		default:
			s.keep(b)
		}
	}
}

// takePlain takes a string's bytes up to the next quote or escape, and returns how many. Most of a response is such text.
func (s *scanner) takePlain(data []byte) (n int) {
	for n < len(data) && data[n] != '"' && data[n] != '\\' {
		n++
	}
	s.text.bytes += int64(n)
	s.start = append(s.start, data[:min(n, maxValueBytes-len(s.start))]...)
	return n
}

func (s *scanner) keep(b byte) {
	if len(s.start) < maxValueBytes {
		s.start = append(s.start, b)
	}
}

func (s *scanner) endLiteral() {
	if len(s.start) > 0 {
		s.emit(-1)
	}
}

func (s *scanner) emit(size int64) {
	switch {
	case s.skipped > 0:
	case s.wantsKey:
		s.path = append(s.path[:s.open[len(s.open)-1].pathLength], '.')
		s.path = append(s.path, s.start[:min(len(s.start), maxKeyBytes)]...)
	default:
		s.visitor.value(s.path, s.start, size)
	}
	s.start, s.wantsKey = s.start[:0], false
}

func (s *scanner) begin(object bool) {
	s.wantsKey = object
	if len(s.open) == maxDepth {
		s.skipped++
		return
	}
	s.open = append(s.open, container{object, len(s.path)})
}

func (s *scanner) end() {
	if s.skipped > 0 {
		s.skipped--
		return
	}
	last := s.open[len(s.open)-1]
	s.open, s.path = s.open[:len(s.open)-1], s.path[:last.pathLength]
	if last.object {
		s.visitor.endObject(s.path)
	}
}

// stringSize measures a JSON string in UTF-8, however it was escaped.
type stringSize struct {
	bytes int64
	// escape has the first n bytes of an unfinished escape sequence.
	escape [len(`\u0000`)]byte
	n      int
}

// add takes the next byte, and returns false for the closing quote.
func (s *stringSize) add(b byte) bool {
	switch {
	case s.n == 0 && b == '"':
		return false
	case s.n == 0 && b != '\\', s.n == 1 && b != 'u':
		s.bytes, s.n = s.bytes+1, 0
	default:
		s.escape[s.n] = b | ' ' // in lower case
		s.n++
		if s.n == len(s.escape) {
			s.bytes, s.n = s.bytes+encodedLength(string(s.escape[2:])), 0
		}
	}
	return true
}

func encodedLength(hex string) int64 {
	switch {
	case hex < "0080":
		return 1
	case hex < "0800", hex >= "d800" && hex < "e000": // or half of a surrogate pair
		return 2
	}
	return 3
}
