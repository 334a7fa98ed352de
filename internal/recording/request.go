package recording

import (
	"cmp"
	"errors"
	"regexp"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
)

const (
	// anonymous is the tenant of a row without one, in a file that has the column.
	anonymous = "anonymous"
	// maxKey is the longest value of a key that the engine accepts.
	maxKey = 256
)

// addRow makes a request of the table's current row. It returns an error only if reading is to stop.
func (r *fileReader) addRow() error {
	if r.format.proxy {
		asked, err := r.prepareCall()
		if err != nil {
			return r.badRow(err)
		} else if !asked {
			r.note("left out, calls that never asked for a permit")
			return nil
		}
	}
	if pool := r.fields.pool.text("/"); pool != "" && r.Pool != "" && pool != r.Pool {
		r.note("left out, requests to another pool")
		return nil
	}
	at, err := r.arrival()
	if _, ambiguous := errors.AsType[*input.AmbiguousError](err); ambiguous {
		return err // skipping such rows would drop whole days
	} else if err != nil {
		return r.badRow(err)
	}
	from, err := r.parseRow()
	if err != nil {
		return r.badRow(err)
	}
	if r.row.unsent {
		r.note("refused calls, with usage and duration estimated from the tenant's served calls")
	} else if r.format.proxy {
		r.out.served.add(from.Tenant, &r.row)
	}
	if r.row.amounts[0].estimate == 0 {
		r.note("a cost of 0 reserves 1")
	}
	r.requests++
	return r.out.add(moment{at, r.name, r.line}, from, &r.row)
}

var timeOfDay = regexp.MustCompile(`^\d\d?:\d\d[\d:.,]*( ?[AaPp][Mm])?$`)

func (r *fileReader) arrival() (unixNano int64, _ error) {
	text := r.fields.time.text(" ")
	at, err := r.clock.parse(text)
	if err != nil && timeOfDay.MatchString(text) {
		err = &input.AmbiguousError{Cause: "it has no date; join two columns with --column time=date+time"}
	}
	if err != nil {
		return 0, badValue("time", text, err)
	}
	if r.fields.elapsed == nil {
		return at, nil
	}
	elapsed, err := r.fields.elapsed.number()
	return at - max(elapsed, 0), err
}

// parseRow fills in r.row, and returns its first problem.
func (r *fileReader) parseRow() (_ Source, problem error) {
	number := func(f *field) int64 {
		n, err := f.number()
		problem = cmp.Or(problem, err)
		return n
	}
	name := func(f *field, valid func(string) bool) string {
		text := f.text("/")
		if err := checkName(text); err != nil {
			problem = cmp.Or(problem, badValue(f.name, text, err))
		} else if text != "" && !valid(text) {
			r.note(f.name + " is not a valid ID, and is shown with _ and a hash")
			return toID(text)
		}
		return text
	}
	from := Source{len(r.out.Files), cmp.Or(name(r.fields.tenant, admission.ValidID), anonymous), name(r.fields.category, admission.ValidID)}
	for i := range r.row.amounts {
		a := amount{number(r.fields.estimates[i]), number(r.fields.actuals[i])}
		if a.estimate == admission.Absent {
			a.estimate = a.actual
		}
		r.row.amounts[i] = a
	}
	for i, f := range r.fields.keys {
		r.row.keys[i] = name(f, func(key string) bool { return len(key) <= maxKey })
	}
	r.row.line, r.row.duration = r.line, number(r.fields.duration)
	return from, problem
}
