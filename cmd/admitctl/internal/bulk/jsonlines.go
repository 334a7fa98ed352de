package bulk

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/internal/input"
)

func (f *File[M]) parseJSONLines(r io.Reader) {
	lines := bufio.NewReaderSize(r, maxLine+1)
	var size int64
	for line, last := 1, false; !last; line++ {
		text, err := lines.ReadSlice('\n')
		size += int64(len(text))
		switch {
		case len(text) > maxLine:
			err = errLongLine
		case size > f.JSONBytes:
			err = fmt.Errorf("the file exceeds the limit of %d bytes; split it", f.JSONBytes)
		case errors.Is(err, io.EOF):
			last, err = true, nil
		}
		if err != nil {
			f.Fail(line, err)
			return
		}
		// Concatenated files have a byte-order mark at the start of each.
		text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
		if len(text) == 0 {
			continue
		}
		row, err := f.jsonRow(text)
		if (err != nil && !f.Fail(line, err)) || (err == nil && !f.add(line, row, f.JSONRows)) {
			return
		}
	}
}

// jsonRow parses one JSON line. It tries the API's strict JSON form first, and falls back to a
// lenient parser that accepts the same names and value formats as CSV.
func (f *File[M]) jsonRow(text []byte) (M, error) {
	row := f.newRow()
	if bytes.ContainsRune(text, utf8.RuneError) { // also matches invalid UTF-8
		return row, input.ErrDamagedText
	}
	strict := protojson.Unmarshal(text, row)
	if strict == nil && !f.MoneyInJSON.Match(text) {
		return row, nil
	}
	if text[0] != '{' || !json.Valid(text) {
		return row, fmt.Errorf("expected one JSON object per line: %s", jsonProblem(strict))
	}
	row = f.newRow()
	seen := map[protoreflect.FieldDescriptor]bool{}
	return row, EachMember(text, func(name string, column int, value json.RawMessage) error {
		field := f.field(name)
		switch {
		case field == nil:
			return fmt.Errorf("column %d: unknown field %.64q; remove it, or rename it to one of %s", column, name, f.fieldList())
		case seen[field]:
			return fmt.Errorf("%s: appears twice; remove one", field.Name())
		}
		seen[field] = true
		return f.setJSON(row, field, value)
	})
}

// EachMember calls visit for the members of a JSON object in order, including repeated ones.
func EachMember(object []byte, visit func(name string, column int, value json.RawMessage) error) error {
	members := json.NewDecoder(bytes.NewReader(object))
	if open, err := members.Token(); err != nil || open != json.Delim('{') {
		return fmt.Errorf("expected a JSON object, got %.64s", object)
	}
	for members.More() {
		offset := int(members.InputOffset())
		name, err := members.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := members.Decode(&value); err != nil {
			return err
		}
		if err := visit(fmt.Sprint(name), offset+bytes.IndexByte(object[offset:], '"')+1, value); err != nil {
			return err
		}
	}
	return nil
}

var digits = regexp.MustCompile(`^-?\d+$`)

func (f *File[M]) setJSON(row M, field protoreflect.FieldDescriptor, value json.RawMessage) error {
	text := string(value)
	switch {
	case text == "null", text == `""`:
		return nil
	case value[0] == '"':
		if err := json.Unmarshal(value, &text); err != nil {
			return err
		}
	case field.IsMap():
		if err := f.SetJSONMap(row, field.Name(), value); err != nil {
			return fmt.Errorf("%s: %w", field.Name(), err)
		}
		return nil
	case field.Kind() == protoreflect.StringKind && !digits.MatchString(text):
		return fmt.Errorf("%s: expected a string or a whole number, got %.64s; put it in quotes", field.Name(), text)
	}
	return f.set(row, field, text)
}

// jsonNoise matches the prefix of a protojson error: "proto:", a space character that deliberately
// varies between builds, and an optional position, whose column it captures.
var jsonNoise = regexp.MustCompile(`^proto:[\s\p{Z}]+(?:(?:syntax error )?\(line \d+:(\d+)\): )?`)

func jsonProblem(err error) string {
	message := err.Error()
	noise := jsonNoise.FindStringSubmatch(message)
	if noise == nil {
		return message
	}
	message = message[len(noise[0]):]
	if noise[1] != "" {
		message = "column " + noise[1] + ": " + message
	}
	return message
}
