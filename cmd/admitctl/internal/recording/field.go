package recording

import (
	"fmt"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/forwardauth"
)

// field reads one part of a request, such as its time or tenant, from a table's current row. Each choice is a
// candidate source. A field that a flag maps has one choice. Otherwise the choices are the format's default columns,
// such as time, timestamp and ts, and the first that the row has is used.
type field struct {
	name    string
	choices []*choice
	flagged bool
	// entry is nil unless the field is an entry of a descriptor.
	entry *forwardauth.Entry
	// empty counts the rows without a value.
	empty int
}

type choice struct {
	mapping
	columns []*column
	used    bool
}

// fields holds all fields of one file. estimates and actuals are in the order of row.amounts.
type fields struct {
	time, tenant, category, pool, duration *field
	estimates, actuals, keys, entries, all []*field
	// clients are the columns that hold the client's address. See format.clients.
	clients []*column
	// elapsed is subtracted from the logged time to get the arrival time. It is nil unless the format logs at a
	// request's end.
	elapsed *field
}

func (r *fileReader) newFields(t *table, form *format) *fields {
	fs, flags, meters, keys := &fields{}, r.flags, r.out.rowMeters, r.out.rowKeys
	for _, name := range form.clients {
		fs.clients = append(fs.clients, t.column(name))
	}
	if form.forwarded != "" {
		t.enter(form.forwarded)
	}
	add := func(name string, defaults ...string) *field {
		f := &field{name: name}
		fs.all = append(fs.all, f)
		for _, name := range []string{name, quantity(name)} {
			if m, flagged := flags[name]; flagged {
				f.flagged = true
				f.addChoice(t, form, m)
				return f
			}
		}
		for _, text := range slices.Concat(defaults, form.defaults) {
			if m := newMapping(text); quantity(m.field) == quantity(name) {
				f.addChoice(t, form, m)
			}
		}
		return f
	}
	// named adds a meter or a key, whose column can be called "costs.input" or just "input".
	named := func(name, short string) *field {
		return add(name, name+"="+name, name+"="+short, name+"="+quantity(name), name+"="+quantity(short))
	}
	fs.time, fs.tenant, fs.category, fs.pool = add("time"), add("tenant"), add("category"), add("pool")
	fs.estimates, fs.actuals = []*field{add("cost")}, []*field{add("actual_cost")}
	for _, meter := range meters {
		fs.estimates = append(fs.estimates, named("costs."+meter, meter))
		fs.actuals = append(fs.actuals, named("actual_costs."+meter, "actual_"+meter))
	}
	for _, key := range keys {
		fs.keys = append(fs.keys, named("keys."+key, key))
	}
	for i, estimate := range fs.estimates {
		if actual := fs.actuals[i]; form.proxy && estimate.flagged && !actual.flagged {
			actual.choices = nil // the logged actual cost would replace the cost from the flag
		}
	}
	fs.duration = add("duration")
	if form.elapsed != "" && !fs.time.flagged {
		m := newMapping(form.elapsed)
		if slices.Equal(flags["duration"].names, m.names) { // a flag for the same column may correct its unit
			m = flags["duration"]
		}
		fs.elapsed = &field{name: "duration"}
		fs.elapsed.addChoice(t, form, m)
	}
	fs.addEntries(t, form, r.out.descriptors.entries())
	return fs
}

func (f *field) addChoice(t *table, form *format, m mapping) {
	c := &choice{mapping: m}
	for _, name := range m.names {
		if name == "user" && form.user != "" {
			name = form.user
		}
		c.columns = append(c.columns, t.want(name))
	}
	if m.value != "" {
		c.columns = []*column{{value: m.value, seen: true, present: true}}
	}
	f.choices = append(f.choices, c)
}

// choose returns the first choice whose column is in the current row, or nil if there is none or its value is empty.
func (f *field) choose() *choice {
	for _, c := range f.choices {
		var present, filled bool
		for _, col := range c.columns {
			col.used = col.used || col.present
			present, filled = present || col.present, filled || col.value != ""
		}
		c.used = c.used || present
		if filled {
			return c
		} else if present {
			break
		}
	}
	f.empty++
	return nil
}

func (f *field) used() bool {
	return slices.ContainsFunc(f.choices, func(c *choice) bool { return c.used })
}

// usedOnly reports whether the field's values came from no columns but these.
func (f *field) usedOnly(names []string) bool {
	return !slices.ContainsFunc(f.choices, func(c *choice) bool { return c.used && !c.isOneOf(names) })
}

func (c *choice) isOneOf(names []string) bool {
	return len(c.names) == 1 && slices.ContainsFunc(names, func(name string) bool { return fold(name) == fold(c.names[0]) })
}

// text joins the columns. A nil choice has no text.
func (c *choice) text(separator string) string {
	if c == nil {
		return ""
	}
	text := c.columns[0].value
	for _, col := range c.columns[1:] {
		text += separator + col.value
	}
	return text
}

// number returns the sum of the field's columns, or admission.Absent if all are empty.
func (f *field) number() (sum int64, _ error) {
	c := f.choose()
	if c == nil {
		return admission.Absent, nil
	}
	for _, col := range c.columns {
		if col.value == "" {
			continue
		}
		n, err := c.parseNumber(col.value)
		sum += n
		if err == nil {
			err = c.checkRange(sum)
		}
		if err != nil {
			return 0, badValue(col.name, col.value, err)
		}
	}
	return sum, nil
}

func badValue(name, value string, err error) error {
	return fmt.Errorf("%s %.64q: %w", strings.Join(strings.Fields(name), " "), value, err)
}

// checkColumns returns an error if the file has no time column, or lacks a column that a flag names.
func (fs *fields) checkColumns(t *table) error {
	for _, f := range fs.all {
		if !f.flagged {
			continue
		}
		for _, col := range f.choices[0].columns {
			if !col.seen && f.entry != nil {
				return fmt.Errorf("there is no column %q for the %s; --descriptors names columns in place of headers. The columns are %s", col.name, f.name, listColumns(t.seen, ", ", 60))
			}
			if !col.seen {
				return fmt.Errorf("there is no column %q for %s; correct --column, or limit it to another file with FILE:. The columns are %s", col.name, f.name, listColumns(t.seen, ", ", 60))
			}
		}
	}
	if !slices.ContainsFunc(fs.time.choices, func(c *choice) bool { return c.columns[0].seen }) {
		return fmt.Errorf("there is no time column; pass --column time=COLUMN. The columns are %s", listColumns(t.seen, ", ", 60))
	}
	return nil
}
