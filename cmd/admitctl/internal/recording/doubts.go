package recording

import (
	"fmt"
	"slices"
)

// countColumns are those in which exports say how many requests a row sums up, or stands for as a sample.
var countColumns = []string{"num_model_requests", "n_requests", "num_requests", "request_count", "requests", "count", "sample_rate", "samplerate", "sampleinterval"}

// doubts returns the reasons why the file's requests may differ from the real ones.
func (r *fileReader) doubts() (all []string) {
	for _, n := range r.notes {
		if n.doubt {
			all = append(all, n.String())
		}
	}
	if r.requests == 0 {
		return all
	}
	fs := r.fields
	switch {
	case len(fs.entries) > 0: // with --descriptors, the tenant only labels the report's rows
	case !fs.tenant.used() && !fs.tenant.flagged:
		all = append(all, fmt.Sprintf("it has no tenant column, so all requests are from %s; pass --column tenant=COLUMN, or confirm that with --set tenant=NAME", r.ownTenant()))
	case fs.tenant.used() && fs.tenant.empty > 0:
		all = append(all, fmt.Sprintf("the tenant is missing in %s, which share the limits of %q", count(fs.tenant.empty, "row"), anonymous))
	}
	if r.format != csvFormat && r.format != jsonFormat && r.format != r.pattern {
		return all // each row of an access log is one request
	}
	isCount := func(name string) bool { return r.table.column(name).seen && !r.table.column(name).used }
	if i := slices.IndexFunc(countColumns, isCount); i >= 0 {
		all = append(all, fmt.Sprintf("it has the column %s, so its rows may be totals, but each is replayed as one request", countColumns[i]))
	} else if !r.clock.seconds && r.requests > 1 {
		all = append(all, "every time is a whole minute, so its rows may be totals, but each is replayed as one request")
	}
	return all
}

// mayLogEnds reports whether the file's times could be the ends of requests: the rows have durations, and
// neither the format, a flag nor the column's name says whether a time is the start or the end.
func (r *fileReader) mayLogEnds() bool {
	fs := r.fields
	if !fs.duration.used() || fs.duration.choices[0].value != "" {
		return false
	}
	known := r.TimeIs != "" || r.logsEnd() || (r.format.timesKnown && !fs.time.flagged)
	return !known && !fs.time.usedOnly([]string{"start_time", "created_at"})
}
