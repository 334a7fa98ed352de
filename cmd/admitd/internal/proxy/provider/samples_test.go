package provider

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"go.yaml.in/yaml/v4"
)

// sample is a call in testdata, with what the proxy must make of it.
type sample struct {
	Name, Path, Request string
	Status              int
	// The response is one of these: a body, server-sent events, lines of JSON, or AWS's frames as type and payload.
	Body          string
	Events, Lines []string
	Frames        [][2]string
	// Chunks are the events of Bedrock's InvokeModel.
	Chunks []string

	// Call is checked if the sample has a path.
	Call sampleCall
	// Text is in bytes. Error is "busy" if waiting ends it, and otherwise its verdict or "final". Begun is for a failed stream without text.
	Begun       bool
	Text        int64
	Usage       map[string]int64
	Estimated   bool
	Tier, Error string
	Unread      string
	Traits      Traits
}

type sampleCall struct {
	Endpoint, Model string
	MaxTokens       int64
	Streams, Stops  bool
}

var unitNames = [Units]string{"input", "read", "write", "write-long", "audio-in", "output", "audio-out", "reasoning", "image-out", "searches"}

func samplesOf(t *testing.T, a *api) (all []sample) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + a.name + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&all); err != nil {
		t.Fatalf("%s: %v", a.name, err)
	}
	return all
}

func (s *sample) call() Call {
	c, _ := readCall(&Request{Method: http.MethodPost, Path: cmp.Or(s.Path, "/completions"), Body: []byte(cmp.Or(s.Request, "{}"))}) // the check shows a failure
	return c
}

func (s *sample) response() (kind, body string) {
	switch {
	case s.Events != nil:
		return "text/event-stream", "data: " + strings.Join(s.Events, "\n\ndata: ") + "\n\n"
	case s.Lines != nil:
		return "application/x-ndjson", strings.Join(s.Lines, "\n") + "\n"
	case s.Chunks != nil:
		for _, event := range s.Chunks {
			body += string(awsFrame("chunk", string(encode(object{"bytes": []byte(event), "p": "abc"}))))
		}
		return eventStreamType, body
	case s.Frames != nil:
		for _, f := range s.Frames {
			body += string(awsFrame(f[0], f[1]))
		}
		return eventStreamType, body
	}
	return "application/json", s.Body
}

// check reads the response as cut delivers it.
func (s *sample) check(cut func(body string) io.Reader) error {
	c := s.call()
	if got := (sampleCall{c.Endpoint, c.Model(), c.Most(Limits{}).AllOutput(), c.Streams, c.Stops()}); s.Path != "" && got != s.Call {
		return fmt.Errorf("the call is %+v, want %+v", got, s.Call)
	}
	kind, body := s.response()
	r := NewUsageReader(&c, &http.Response{StatusCode: cmp.Or(s.Status, http.StatusOK), Header: http.Header{"Content-Type": {kind}}, Body: io.NopCloser(cut(body))})
	if out, err := io.ReadAll(r); string(out) != body || err != nil {
		return fmt.Errorf("the caller got %q, %v", out, err)
	}
	report, billed := r.Report(false, 0)
	usage, failure := map[string]int64{}, ""
	for unit, n := range report.Total() {
		if n != 0 {
			usage[unitNames[unit]] = n
		}
	}
	if _, refused := r.Refusal(time.Now()); refused {
		failure = "busy"
	} else if r.Failed() {
		failure = [...]string{"final", "server", "final", "too large", "missing", "no model", "bad key", "unusable"}[r.Verdict()]
	}
	if r.response.textBytes == 0 && r.Stream() && r.Failed() && r.Begun() != s.Begun {
		return fmt.Errorf("begun is %t", r.Begun())
	}
	if report.Unread != s.Unread || report.Traits != s.Traits {
		return fmt.Errorf("unread is %q, and the traits are %04b", report.Unread, report.Traits)
	}
	const format = "usage %v, text %d, estimated %t, tier %q, error %q, billed %t"
	got := fmt.Sprintf(format, usage, r.response.textBytes, report.Estimated, report.Tier, failure, billed)
	if want := fmt.Sprintf(format, s.Usage, s.Text, s.Estimated, s.Tier, s.Error, s.Usage != nil); got != want {
		return fmt.Errorf("got %s\nwant %s", got, want)
	}
	return nil
}

func whole(body string) io.Reader { return strings.NewReader(body) }

func TestSamplesCutAtEveryByte(t *testing.T) {
	for _, a := range apis {
		for _, s := range samplesOf(t, a) {
			err := s.check(func(body string) io.Reader { return iotest.OneByteReader(whole(body)) })
			_, body := s.response()
			for at := 0; at < len(body) && err == nil; at++ {
				err = s.check(func(body string) io.Reader { return io.MultiReader(whole(body[:at]), whole(body[at:])) })
			}
			if err != nil {
				t.Errorf("%s, %s: %v", a.name, s.Name, err)
			}
		}
	}
}

func withoutKey[V any](table map[string]V, key string) map[string]V {
	table = maps.Clone(table)
	delete(table, key)
	return table
}

func withoutRow(table []string, row string) []string {
	return slices.DeleteFunc(slices.Clone(table), func(r string) bool { return r == row })
}

// A sample has a row if it reads differently without it.
func TestEveryRowHasASample(t *testing.T) {
	all := known
	defer func() { known = all }()
	for _, a := range apis {
		samples := samplesOf(t, a)
		readings := func() (text string) {
			for _, s := range samples {
				text += fmt.Sprintln(s.call().Estimate, s.check(whole))
			}
			return text
		}
		before := readings()
		need := func(table, row string) {
			if readings() == before {
				t.Errorf("no sample in testdata/%s.yaml depends on %q in %s", a.name, row, table)
			}
			known = all
		}
		for row := range a.endpoints {
			known.endpoints = withoutKey(all.endpoints, row)
			need("endpoints", row)
		}
		for row := range a.usage {
			known.usage = withoutKey(all.usage, row)
			need("usage", row)
		}
		for row := range a.tools {
			known.tools = withoutKey(all.tools, row)
			need("tools", row)
		}
		for row := range a.errors {
			known.errors = withoutKey(all.errors, row)
			need("errors", row)
		}
		for row := range a.messages {
			known.messages = withoutKey(all.messages, row)
			need("messages", row)
		}
		for name, table := range map[string]struct {
			rows []string
			in   *[]string
		}{"fees": {a.fees, &known.fees}, "begins": {a.begins, &known.begins}, "text": {a.text, &known.text}, "prompt": {a.prompt, &known.prompt}, "maxTokens": {a.maxTokens, &known.maxTokens}} {
			for _, row := range table.rows {
				*table.in = withoutRow(*table.in, row)
				need(name, row)
			}
		}
	}
}

func TestImagesAreNotCountedAsText(t *testing.T) {
	blob := `"` + strings.Repeat("QUJD", 100_000) + `"`
	for body, want := range map[string]int64{
		`{"messages":[{"content":"Hi","images":[` + blob + `, ` + blob + `]}]}`:                   2 * blobTokens,
		`{"messages":[{"images": [ ` + blob + ` ],"content":` + blob + `}]}`:                      blobTokens + 100_000,
		`{"prompt":"What is this?","images":[` + blob + `,` + blob + `]}`:                         2 * blobTokens,
		`{"messages":[{"content":[{"image":{"format":"png","source":{"bytes":` + blob + `}}}]}]}`: blobTokens,
		`{"messages":[{"content":[{"reasoningContent":{"redactedContent":` + blob + `}}]}]}`:      blobTokens,
	} {
		if got := (&sample{Request: body}).call().Estimate[Input]; got < want || got > want+30 {
			t.Errorf("%.70s: got %d tokens, want about %d", body, got, want)
		}
	}
}
