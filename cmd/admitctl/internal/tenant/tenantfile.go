package tenant

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/internal/input"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

type (
	tenantFile = bulk.File[*admitv1.Tenant]
	fileRow    = bulk.Row[*admitv1.Tenant]
)

var tenantSchema = bulk.Schema[*admitv1.Tenant]{
	Noun:        "tenants",
	Key:         "id",
	Aliases:     map[string]protoreflect.Name{"tenant": "id", "tenantid": "id", "bucket": "buckets"},
	JSONExample: `{"id": "acme", "weight": 4}`,
	CSVExample:  "id,weight",
	CheckCSV:    refuseTotal,
	MoneyInJSON: regexp.MustCompile(`"((money|refill_money|refillMoney)"\s*:|(capacity|refill)"\s*:\s*"?\d*\.)`),
	// Every tenant ID is kept in memory to detect duplicates, so the row limits also bound memory.
	Limits: bulk.Limits{JSONRows: 1_000_000, JSONBytes: 4 << 30, CSVRows: 1_000_000, HeldBytes: 64 << 20},
}

func newTenantFile(name string, defaults *admitv1.Tenant, format bulk.Format, money moneyBuckets) *tenantFile {
	schema := tenantSchema
	schema.SetMap, schema.SetJSONMap = money.setMap, money.setJSONMap
	lines := map[string]int{}
	return &tenantFile{
		Schema: schema, Format: format, Name: name,
		WithDefaults: func(t *admitv1.Tenant) *admitv1.Tenant {
			merged := proto.CloneOf(defaults)
			proto.Merge(merged, t) // replaces a bucket or lane as a whole
			for name, b := range t.GetBuckets() {
				if b.GetBlocked() { // drop the limits that an exported file may list for a blocked bucket
					merged.Buckets[name] = &admitv1.BucketOverride{Blocked: true}
				}
			}
			return merged
		},
		Check: func(row fileRow) error {
			switch id := row.Value.GetId(); {
			case id == "":
				return errors.New("id: is required; add the tenant's ID or remove the row")
			case len(id) > admission.MaxTenantBytes:
				return fmt.Errorf("id: %.64q has %d bytes, at most %d are allowed", id, len(id), admission.MaxTenantBytes)
			case lines[id] != 0:
				return fmt.Errorf("id: %q is also on line %d; keep one row for each tenant", id, lines[id])
			default:
				lines[id] = row.Line
				return nil
			}
		},
	}
}

var totalLabel = regexp.MustCompile(`(?i)^((sub|grand ?)?totals?|sum):?$`)

// refuseTotal rejects a spreadsheet's row of totals, which would otherwise become the limits of a
// new tenant.
func refuseTotal(t *admitv1.Tenant) error {
	if totalLabel.MatchString(t.GetId()) {
		return fmt.Errorf("id: %q looks like a row of totals; remove it, or use JSON Lines for a tenant with this ID", t.GetId())
	}
	return nil
}

// spacedPunctuation matches the spaces around punctuation, as in "a: capacity = 1, refill=2". They
// are removed, because other spaces separate buckets.
var spacedPunctuation = regexp.MustCompile(`\s*([:=,])\s*`)

// setMap reads a cell in the syntax of --lane-max-active or --bucket.
func (m moneyBuckets) setMap(t *admitv1.Tenant, field protoreflect.Name, text string) (err error) {
	if field == "lane_max_active" {
		t.LaneMaxActive, err = bulk.Amounts(text, "each lane once, such as free=5,pro=20")
		return err
	}
	t.Buckets = map[string]*admitv1.BucketOverride{}
	for _, bucket := range strings.Fields(strings.ReplaceAll(spacedPunctuation.ReplaceAllString(text, "$1"), ";", " ")) {
		name, numbers, ok := cutBucket(bucket)
		if !ok || t.Buckets[name] != nil {
			return errors.New("expected each bucket once, such as fair-use:capacity=100,refill=50 beta:blocked")
		}
		if t.Buckets[name], err = m.bucketOverride(name, numbers); err != nil {
			return &bulk.PartError{Err: fmt.Errorf("%.64s: %w", name, err)}
		}
	}
	return nil
}

// setJSONMap parses lane_max_active or buckets from a JSON object with the same shape as in a
// policy's override.
func (m moneyBuckets) setJSONMap(t *admitv1.Tenant, field protoreflect.Name, object json.RawMessage) error {
	if field == "lane_max_active" {
		t.LaneMaxActive = map[string]int64{}
		return eachOnce(object, func(lane string, value json.RawMessage) (err error) {
			if t.LaneMaxActive[lane], err = input.Decimal(unquoted(value)); err != nil {
				return bulk.ValueError(err, unquoted(value))
			}
			return nil
		})
	}
	t.Buckets = map[string]*admitv1.BucketOverride{}
	return eachOnce(object, func(name string, settings json.RawMessage) error {
		own := &admitv1.BucketOverride{}
		t.Buckets[name] = own
		return eachOnce(settings, func(key string, value json.RawMessage) (err error) {
			if key != "blocked" {
				return m.setBucketPart(own, name, key+"="+unquoted(value))
			}
			if own.Blocked, err = input.Bool(unquoted(value)); err != nil {
				return bulk.ValueError(err, unquoted(value))
			}
			return nil
		})
	})
}

// eachOnce calls visit for each member of a JSON object that is not null, and rejects duplicate
// names. It prefixes an error with the member's name.
func eachOnce(object json.RawMessage, visit func(name string, value json.RawMessage) error) error {
	seen := map[string]bool{}
	return bulk.EachMember(object, func(name string, _ int, value json.RawMessage) error {
		if seen[name] {
			return fmt.Errorf("%.64s: appears twice; remove one", name)
		}
		seen[name] = true
		if string(value) == "null" {
			return nil
		}
		if err := visit(name, value); err != nil {
			return fmt.Errorf("%.64s: %w", name, err)
		}
		return nil
	})
}

// unquoted returns the content of a JSON string, or any other value as it is written.
func unquoted(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
