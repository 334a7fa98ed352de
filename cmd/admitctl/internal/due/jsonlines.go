package due

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (f *entryFile) parseJSONLines(r io.Reader) {
	lines := bufio.NewReaderSize(r, maxEntryLine+1)
	var size int64
	for line, last := 1, false; !last; line++ {
		text, err := lines.ReadSlice('\n')
		size += int64(len(text))
		switch {
		case len(text) > maxEntryLine:
			err = errLongLine
		case size > maxJSONBytes:
			err = fmt.Errorf("the file exceeds the limit of %d bytes; split it", maxJSONBytes)
		case errors.Is(err, io.EOF):
			last, err = true, nil
		}
		if err != nil {
			f.fail(line, err)
			return
		}
		// Concatenated files have a byte-order mark at the start of each.
		if text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff"))); len(text) == 0 {
			continue
		}
		spec, err := f.format.jsonEntry(text)
		if err != nil && !f.fail(line, err) || err == nil && !f.add(line, spec, maxJSONEntries) {
			return
		}
	}
}

// jsonEntry reads the API's JSON form, or else the same fields with the spellings of a CSV cell.
func (f *fileFormat) jsonEntry(text []byte) (*admitv1.EntrySpec, error) {
	spec := &admitv1.EntrySpec{}
	strict := protojson.Unmarshal(text, spec)
	if strict == nil {
		return spec, nil
	}
	if text[0] != '{' || !json.Valid(text) {
		return nil, fmt.Errorf("expected one JSON object per line: %s", jsonProblem(strict))
	}
	spec.Reset()
	members := json.NewDecoder(bytes.NewReader(text))
	if _, err := members.Token(); err != nil {
		return nil, err
	}
	seen := map[protoreflect.FieldDescriptor]bool{}
	for members.More() {
		offset := int(members.InputOffset())
		name, err := members.Token()
		if err != nil {
			return nil, err
		}
		var value json.RawMessage
		if err := members.Decode(&value); err != nil {
			return nil, err
		}
		field := fieldNamed(fmt.Sprint(name))
		switch {
		case field == nil:
			return nil, fmt.Errorf("column %d: unknown field %.64q", offset+bytes.IndexByte(text[offset:], '"')+1, name)
		case seen[field]:
			return nil, fmt.Errorf("%s: appears twice; remove one", field.Name())
		}
		seen[field] = true
		if err := f.setJSON(spec, field, value); err != nil {
			return nil, err
		}
	}
	return spec, nil
}

var digits = regexp.MustCompile(`^-?\d+$`)

func (f *fileFormat) setJSON(spec *admitv1.EntrySpec, field protoreflect.FieldDescriptor, value json.RawMessage) error {
	text := string(value)
	switch {
	case text == "null", text == `""`:
		return nil
	case value[0] == '"':
		if err := json.Unmarshal(value, &text); err != nil {
			return err
		}
	case field.IsMap():
		var part admitv1.EntrySpec
		if protojson.Unmarshal([]byte(`{"costs":`+text+`}`), &part) != nil {
			return fmt.Errorf(`costs: expected whole numbers by meter, such as {"input": 300}, got %.64s`, text)
		}
		spec.Costs = part.GetCosts()
		return nil
	case field.Kind() == protoreflect.StringKind && !digits.MatchString(text):
		return fmt.Errorf("%s: expected a string or a whole number, got %.64s; put it in quotes", field.Name(), text)
	}
	return f.set(spec, field, text)
}

// jsonNoise is what protojson puts before a message: its name, and a space that
// varies from build to build, so that nobody compares texts.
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
