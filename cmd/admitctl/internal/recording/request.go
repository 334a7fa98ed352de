package recording

import (
	"cmp"
	"errors"
	"regexp"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
)

const (
	// anonymous is the tenant of a row whose tenant column is empty.
	anonymous = "anonymous"
	// maxKey is the longest value of a key that the engine accepts.
	maxKey = 256
	// maxEntry is the longest descriptor value that is kept whole. The limit keeps a packed row's descriptors
	// well within chunkSize bytes (see Traffic).
	maxEntry = 1024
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
	r.reduceClients()
	if r.table.doubt != "" {
		r.doubt(r.table.doubt)
	}
	if pool := r.fields.pool.choose().text("/"); pool != "" && r.Pool != "" && pool != r.Pool {
		r.note("left out, requests to another pool")
		return nil
	}
	at, err := r.loggedTime()
	if _, ambiguous := errors.AsType[*input.AmbiguousError](err); ambiguous {
		return err // skipping such rows would drop whole days
	} else if err != nil {
		return r.badRow(err)
	}
	from, err := r.parseRow()
	if err != nil {
		return r.badRow(err)
	}
	if r.logsEnd() {
		at = r.startOf(at, r.row.duration)
	}
	valid := r.parseEntries()
	if !valid {
		return nil
	}
	if r.row.unsent {
		r.note("refused calls, with usage and duration estimated from the tenant's served calls")
	} else if r.format.proxy {
		r.out.served.add(from.Tenant, &r.row)
	}
	if r.row.amounts[0].estimate == 0 {
		r.note("a cost of 0 reserves 1")
	}
	if r.requests == 0 {
		r.first, r.last = at, at
	}
	r.first, r.last = min(r.first, at), max(r.last, at)
	r.requests++
	r.previous.at, r.previous.from, r.previous.current = at, from, true
	return r.out.add(moment{at, r.name, r.line}, from, &r.row)
}

var timeOfDay = regexp.MustCompile(`^\d\d?:\d\d[\d:.,]*( ?[AaPp][Mm])?$`)

// nginxTimes are nginx's variables for the time at which it writes a line, which is the request's end.
var nginxTimes = []string{"time_iso8601", "time_local", "msec"}

// logsEnd reports whether the logged time is taken as the request's end, because of --time-is or the name of an
// nginx time column. It is false if the format itself defines the time's meaning, unless a flag names the column.
func (r *fileReader) logsEnd() bool {
	if r.format.timesKnown && !r.fields.time.flagged {
		return false
	}
	return r.TimeIs == TimeIsEnd || (r.TimeIs == "" && r.format == jsonFormat && r.fields.time.usedOnly(nginxTimes))
}

// loggedTime returns the row's time. That is its request's arrival, unless logsEnd.
func (r *fileReader) loggedTime() (unixNano int64, _ error) {
	c := r.fields.time.choose()
	text := c.text(" ")
	var at int64
	var err error
	if c != nil && c.unit.scale != 0 {
		at, err = r.clock.parseOffset(text, c.unit.scale)
	} else {
		at, err = r.clock.parse(text)
	}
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
	if r.format.wholeSeconds {
		return r.startOf(at, elapsed), err
	}
	return at - max(elapsed, 0), err
}

// subSecond matches a time that is more precise than a second: one with a fraction, or Unix time in a smaller unit.
var subSecond = regexp.MustCompile(`(^\d+|:\d\d)[.,]\d|^\d{13}`)

// startOf returns the start of the row's request, given its end. For an end in whole seconds, it is the second in which
// the request most likely started. Subtracting the exact duration would move every short request into the second
// before, and so some into the window before.
func (r *fileReader) startOf(end, duration int64) int64 {
	elapsed := time.Duration(max(duration, 0))
	c := r.fields.time.choose()
	inMilliseconds := c != nil && c.unit.scale == float64(time.Millisecond)
	if end%int64(time.Second) == 0 && !inMilliseconds && !subSecond.MatchString(c.text(" ")) {
		elapsed = elapsed.Round(time.Second)
	}
	return end - int64(elapsed)
}

// parseRow fills in r.row, and returns its first problem.
func (r *fileReader) parseRow() (_ Source, problem error) {
	number := func(f *field) int64 {
		n, err := f.number()
		problem = cmp.Or(problem, err)
		return n
	}
	name := func(f *field, valid func(string) bool) string {
		c := f.choose()
		text := c.text("/")
		if c != nil && c.address != nil {
			address, err := c.address.Value([]string{joinLists(c.columns)})
			if err != nil {
				problem = cmp.Or(problem, badValue(f.name, joinLists(c.columns), errors.New("expected IP addresses with commas between them")))
			}
			text = address
		} else if f != r.fields.category && len(r.fields.entries) == 0 {
			r.doubtAddress(c)
		}
		if err := checkName(text); err != nil {
			problem = cmp.Or(problem, badValue(f.name, text, err))
		} else if text != "" && !valid(text) {
			r.note(f.name + " is not a valid ID, and is shown with _ and a hash")
			return toID(text)
		}
		return text
	}
	from := Source{len(r.out.Files), cmp.Or(name(r.fields.tenant, admission.TenantID.Valid), anonymous), name(r.fields.category, admission.CodeID.Valid)}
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
