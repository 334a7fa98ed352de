package recording

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/forwardauth"
)

// mapping says where a field's value comes from: columns (names) or a fixed value. With neither, the field is
// ignored.
type mapping struct {
	// file is empty if the mapping applies to all files.
	file, field string
	unit        unit
	names       []string
	value       string
	// address selects the client's address from a list. It is nil unless the flag has the form address:COLUMN[:HOPS].
	address *forwardauth.Entry
}

// unit is the unit of a number without a suffix. scale converts it to nanoseconds or millionths, and is 0 if no
// unit is stated.
type unit struct {
	name  string
	scale float64
}

var (
	fieldName = regexp.MustCompile(`^(time|tenant|category|pool|cost|actual_cost|duration|(costs|actual_costs|keys)\.[\w.-]{1,64})$`)

	// withUnit has the field aliases that imply a unit, such as duration_ms.
	withUnit = map[string]mapping{
		"time_s":       {field: "time", unit: unit{"seconds", 1e9}},
		"time_ms":      {field: "time", unit: unit{"milliseconds", 1e6}},
		"duration_s":   {field: "duration", unit: unit{"seconds", 1e9}},
		"duration_ms":  {field: "duration", unit: unit{"milliseconds", 1e6}},
		"duration_us":  {field: "duration", unit: unit{"microseconds", 1e3}},
		"duration_ns":  {field: "duration", unit: unit{"nanoseconds", 1}},
		"money":        {field: "costs.money", unit: unit{"currency units", 1e6}},
		"actual_money": {field: "actual_costs.money", unit: unit{"currency units", 1e6}},
	}
)

// newMapping takes FIELD=COLUMN[+COLUMN].
func newMapping(text string) mapping {
	name, columns, _ := strings.Cut(text, "=")
	m, known := withUnit[name]
	if !known {
		m.field = name
	}
	if columns != "" {
		m.names = strings.Split(columns, "+")
	}
	return m
}

func parseFlags(files []string, o Options) (all []mapping, _ error) {
	for i, text := range slices.Concat(o.Columns, o.Set) {
		flag := "--column"
		if i >= len(o.Columns) {
			flag = "--set"
		}
		m, err := parseFlag(files, text, flag == "--set")
		if err == nil && slices.ContainsFunc(all, func(other mapping) bool { return other.file == m.file && other.field == m.field }) {
			err = fmt.Errorf("%s is given twice; remove one, or put FILE: before it", m.field)
		}
		if err != nil {
			return nil, &OptionError{flag, text, err.Error()}
		}
		all = append(all, m)
	}
	return all, nil
}

func parseFlag(files []string, text string, fixed bool) (mapping, error) {
	file, text := cutFile(files, text)
	m := newMapping(text)
	m.file = file
	_, value, found := strings.Cut(text, "=")
	switch {
	case !found:
		return m, errors.New("expected a field and =, as in --column tenant=customer or --set tenant=acme")
	case strings.Contains(m.field, ":"):
		return m, errors.New("the name before the colon is not one of the files to replay")
	case !fieldName.MatchString(m.field):
		return m, errors.New("unknown field; expected time, time_s, time_ms, tenant, category, pool, cost, actual_cost, costs.METER, actual_costs.METER, " +
			"money, actual_money, keys.NAME, duration, duration_s, duration_ms, duration_us or duration_ns")
	case m.field == "time" && (fixed || value == ""):
		return m, errors.New("the time must come from a column")
	case !fixed && strings.HasPrefix(value, addressPrefix):
		err := m.parseAddress(value)
		return m, err
	case !fixed && slices.Contains(m.names, ""):
		return m, errors.New("expected a column on each side of +")
	case !fixed:
		return m, nil
	case value == "":
		return m, errors.New("expected a value; to ignore a column, pass this to --column")
	case m.field == "tenant" && !admission.TenantID.Valid(value):
		return m, errors.New("expected " + admission.TenantID.Rule())
	}
	m.names, m.value = nil, value
	if m.field == "duration" || strings.HasPrefix(strings.TrimPrefix(m.field, "actual_"), "cost") {
		_, err := m.parseNumber(value)
		return m, err
	}
	return m, nil
}

// cutFile splits an optional FILE: prefix from a flag's value. It matches against the file arguments, since
// both a path and a value can contain : and =.
func cutFile(files []string, text string) (file, rest string) {
	for _, arg := range files {
		for _, name := range []string{displayName(arg), filepath.Base(arg)} {
			if rest, found := strings.CutPrefix(text, name+":"); found {
				return name, rest
			}
		}
	}
	return "", text
}

// flagsFor returns a file's flags by field. The most specific one wins.
func flagsFor(flags []mapping, arg string) map[string]mapping {
	own := map[string]mapping{}
	for _, file := range []string{"", filepath.Base(arg), displayName(arg)} {
		for _, m := range flags {
			if m.file == file {
				own[m.field] = m
			}
		}
	}
	return own
}

// namesIn returns the sorted names of meters or keys: those in known, plus each NAME that a flag maps as
// GROUP.NAME for one of the groups.
func namesIn(flags []mapping, known []string, groups ...string) []string {
	names := slices.DeleteFunc(slices.Clone(known), func(name string) bool { return name == "" })
	for _, m := range flags {
		if group, name, _ := strings.Cut(m.field, "."); slices.Contains(groups, group) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// quantity strips the ".budget" suffix from a meter. X.budget is a second meter for the same quantity as X, so
// both can read the same column.
func quantity(meter string) string { return strings.TrimSuffix(meter, ".budget") }
