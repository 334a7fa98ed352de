package due

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// entrySchema describes a file of jobs. It is a variable so that tests can lower its limits.
var entrySchema = bulk.Schema[*admitv1.EntrySpec]{
	Noun:        "jobs",
	Key:         "key",
	JSONExample: `{"tenant": "acme", "key": "k1"}`,
	CSVExample:  "tenant,key",
	SetMap:      setMap,
	SetJSONMap:  setJSONMap,
	MoneyInJSON: regexp.MustCompile(`"money(\.budget)?"\s*:\s*"?\d*\.`),
	Limits: bulk.Limits{
		JSONRows:  10_000_000, // a pool's default limit on jobs
		JSONBytes: 4 << 30,
		CSVRows:   1_000_000,
		HeldBytes: 64 << 20,
	},
}

func setMap(spec *admitv1.EntrySpec, field protoreflect.Name, text string) (err error) {
	if field == "keys" {
		if input.HidesPair(text) {
			return errors.New(`expected commas between keys, or JSON such as {"user": "a;b=c"} if this is one value`)
		}
		spec.Keys, err = bulk.Pairs(text, "each key once, such as user=u7,host=example.com", func(v string) (string, error) { return v, nil })
	} else {
		spec.Costs, err = bulk.Amounts(text, "each meter once, such as input=3000,output=100")
	}
	return err
}

func setJSONMap(spec *admitv1.EntrySpec, field protoreflect.Name, value json.RawMessage) error {
	if field == "costs" {
		if err := refuseCurrency(value); err != nil {
			return err
		}
	}
	var part admitv1.EntrySpec
	switch {
	case protojson.Unmarshal(fmt.Appendf(nil, "{%q:%s}", field, value), &part) == nil:
		proto.Merge(spec, &part)
		return nil
	case field == "keys":
		return fmt.Errorf(`expected strings by key, such as {"user": "u7"}, got %.64s`, value)
	}
	return fmt.Errorf(`expected whole numbers by meter, such as {"input": 300}, got %.64s`, value)
}

// refuseCurrency returns an error if costs gives money in currency units instead of millionths. Other
// mistakes are left for protojson to report.
func refuseCurrency(costs json.RawMessage) error {
	if costs[0] != '{' {
		return nil
	}
	return bulk.EachMember(costs, func(meter string, _ int, amount json.RawMessage) error {
		return input.RefuseCurrency(meter, strings.Trim(string(amount), `"`))
	})
}

// namedEntry is a job and its source location, as `file:line: `. The location is "" for a job given
// by flags.
type namedEntry struct {
	spec  *admitv1.EntrySpec
	where string
}

// entryFile is a JSON Lines or CSV file of jobs.
type entryFile struct {
	bulk.File[*admitv1.EntrySpec]
}

func newEntryFile(name string, defaults *admitv1.EntrySpec, format bulk.Format) *entryFile {
	return &entryFile{bulk.File[*admitv1.EntrySpec]{
		Schema: entrySchema, Format: format, Name: name,
		Check:        func(row bulk.Row[*admitv1.EntrySpec]) error { return checkEntry(row.Value) },
		WithDefaults: func(spec *admitv1.EntrySpec) *admitv1.EntrySpec { return withDefaults(spec, defaults) },
	}}
}

// batches is like Batches, but yields each job with its source location.
func (f *entryFile) batches(size int) iter.Seq2[[]namedEntry, error] {
	return func(yield func([]namedEntry, error) bool) {
		for rows, err := range f.Batches(size) {
			batch := make([]namedEntry, len(rows))
			for i, row := range rows {
				batch[i] = namedEntry{row.Value, f.Where(row.Line)}
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

// withDefaults returns a copy of a job whose unset fields are taken from defaults. Costs and keys are merged by
// name, and the default catch_up applies only to a job with every. Like dedupe and ordered, rerun is true if either sets it so.
func withDefaults(spec, defaults *admitv1.EntrySpec) *admitv1.EntrySpec {
	merged := proto.CloneOf(defaults)
	if spec.GetDeadline() != nil {
		merged.Deadline = nil // Merge would mix the seconds and nanoseconds of the two deadlines
	}
	if spec.GetMaxHold() != nil {
		merged.MaxHold = nil
	}
	if spec.GetEvery() == nil {
		merged.CatchUp = admitv1.CatchUp_CATCH_UP_UNSPECIFIED
	}
	proto.Merge(merged, spec)
	if defaults.GetRerun() {
		merged.Rerun = defaults.Rerun
	}
	return merged
}

var entryField = regexp.MustCompile(`^entries\[(\d+)\]\.?`)

// inFile rewrites the field violations in a gRPC error, such as `entries[3].key`, to name the file
// and line of the job. It returns other errors unchanged.
func inFile(err error, batch []namedEntry) error {
	st, ok := status.FromError(err)
	if !ok || batch[0].where == "" {
		return err
	}
	var lines []string
	for _, detail := range st.Details() {
		bad, ok := detail.(*errdetails.BadRequest)
		if !ok {
			continue
		}
		for _, v := range bad.GetFieldViolations() {
			m := entryField.FindStringSubmatch(v.GetField())
			if m == nil {
				continue
			}
			if i, _ := strconv.Atoi(m[1]); i < len(batch) {
				lines = append(lines, fmt.Sprintf("%s%s: %s", batch[i].where, v.GetField()[len(m[0]):], v.GetDescription()))
			}
		}
	}
	if len(lines) == 0 {
		return err
	}
	return fmt.Errorf("%s", strings.Join(lines, "; "))
}
