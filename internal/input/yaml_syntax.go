package input

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// Documents yields the documents of a YAML file as they are written, and ends after an error.
//
// Read all YAML through it. The parser puts the end of a file on a line after the last one, and gives that position to
// errors and to missing values. Documents moves them to the end of the last line.
func Documents(data []byte) iter.Seq2[*yaml.Node, *SyntaxError] {
	return func(yield func(*yaml.Node, *SyntaxError) bool) {
		dec, end := yaml.NewDecoder(bytes.NewReader(data)), endOfLastLine(data)
		for {
			doc := new(yaml.Node)
			err := dec.Decode(doc)
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				yield(nil, syntaxError(data, end, err))
				return
			}
			keepInFile(doc, end)
			if !yield(doc, nil) {
				return
			}
		}
	}
}

// keepInFile moves the nodes that lie beyond the last line to its end.
func keepInFile(node *yaml.Node, end yaml.Mark) {
	if node.Line > end.Line {
		node.Line, node.Column = end.Line, end.Column
	}
	for _, child := range node.Content {
		keepInFile(child, end)
	}
}

// unfinished matches the parser's names for what lacks its end: a bracket, a quote or the colon after a key.
var unfinished = regexp.MustCompile(`flow (sequence|mapping)|quoted scalar|simple key`)

// syntaxError converts the YAML parser's error about data, whose last line ends at end.
func syntaxError(data []byte, end yaml.Mark, err error) *SyntaxError {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return &SyntaxError{1, 1, "not valid YAML: " + err.Error()}
	}
	at, message := e.Mark, "not valid YAML: "+e.Message
	atEnd := at.Line > end.Line || at.Line == end.Line && at.Column >= end.Column
	switch {
	case e.Stage == yaml.ReaderStage: // an invalid byte has only an offset
		at = positionAfter(data[:min(at.Index, len(data))])
	case e.Message == "found character that cannot start any token": // show it, because it may be a tab
		if line := []rune(lineAt(data, at.Line)); 0 < at.Column && at.Column <= len(line) {
			message += fmt.Sprintf(": %q", line[at.Column-1])
		}
	case strings.Contains(lineAt(data, at.Line-1), ":\u00a0"): // invisible, and the parser fails only on the next line
		before, _, _ := strings.Cut(lineAt(data, at.Line-1), ":\u00a0")
		return &SyntaxError{at.Line - 1, utf8.RuneCountInString(before) + 2, "not valid YAML: expected a space after the colon, got a non-breaking space"}
	case unfinished.MatchString(e.ContextMsg) && atEnd:
		message += fmt.Sprintf(" %s that starts here", e.ContextMsg)
		at = e.ContextMark
	case unfinished.MatchString(e.ContextMsg) && e.ContextMark.Line < at.Line: // the parser may notice it much later
		message += fmt.Sprintf(" on line %d, %s that starts here", at.Line, e.ContextMsg)
		at = e.ContextMark
	}
	if at.Line > end.Line {
		at = end
	}
	return &SyntaxError{max(at.Line, 1), max(at.Column, 1), message}
}

// lineBreaks are the characters that end a line for the YAML parser. CR LF counts once.
const lineBreaks = "\n\r\u0085\u2028\u2029"

// positionAfter returns the line and column of the character that follows text.
func positionAfter(text []byte) yaml.Mark {
	at, previous := yaml.Mark{Line: 1, Column: 1}, rune(0)
	for _, r := range string(text) {
		switch {
		case r == '\n' && previous == '\r':
		case strings.ContainsRune(lineBreaks, r):
			at.Line, at.Column = at.Line+1, 1
		default:
			at.Column++
		}
		previous = r
	}
	return at
}

// endOfLastLine returns the position after the last character of the last line that is not empty.
func endOfLastLine(data []byte) yaml.Mark { return positionAfter(bytes.TrimRight(data, lineBreaks)) }

// lineAt returns the line with the number n, or "".
func lineAt(data []byte, n int) string {
	for line := range bytes.Lines(data) {
		n--
		if n == 0 {
			return string(line)
		}
	}
	return ""
}
