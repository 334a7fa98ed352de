package calendar

import (
	"math"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

func endOf(window admission.Window, zone string, w admission.Wall) admission.Wall {
	return Boundaries([]admission.Calendar{{Window: window, TimeZone: zone}}, w)[0].End
}

func TestBoundaries(t *testing.T) {
	const hour, day, week, month = admission.WindowHour, admission.WindowDay, admission.WindowWeek, admission.WindowMonth
	const la = "America/Los_Angeles"
	for _, tt := range []struct {
		name          string
		window        admission.Window
		zone, at, end string
	}{
		{"just before", hour, "", "2024-01-01T10:59:59.999999999Z", "2024-01-01T11:00:00Z"},
		{"on the boundary", day, "UTC", "2024-01-01T00:00:00Z", "2024-01-02T00:00:00Z"},
		{"Sunday", week, "", "2024-01-07T23:00:00Z", "2024-01-08T00:00:00Z"},
		{"Monday", week, "", "2024-01-08T00:00:00Z", "2024-01-15T00:00:00Z"},
		{"the 31st", month, "", "2024-01-31T12:00:00Z", "2024-02-01T00:00:00Z"},
		{"leap day", day, "", "2024-02-28T12:00:00Z", "2024-02-29T00:00:00Z"},
		{"end of a leap year", month, la, "2040-12-31T12:00:00-08:00", "2041-01-01T00:00:00-08:00"},
		{"month with a change", month, la, "2024-03-01T00:00:00-08:00", "2024-04-01T00:00:00-07:00"},
		{"skipped hour", hour, la, "2024-03-10T01:30:00-08:00", "2024-03-10T03:00:00-07:00"},
		{"repeated hour, first", hour, la, "2024-11-03T01:30:00-07:00", "2024-11-03T01:00:00-08:00"},
		{"repeated hour, second", hour, la, "2024-11-03T01:00:00-08:00", "2024-11-03T02:00:00-08:00"},
		{"25 hours", day, la, "2024-11-03T00:00:00-07:00", "2024-11-04T00:00:00-08:00"},
		{"half-hour zone", hour, "Asia/Kolkata", "2024-01-01T10:10:00+05:30", "2024-01-01T11:00:00+05:30"},
		{"quarter-hour zone", day, "Asia/Kathmandu", "2024-01-01T10:10:00+05:45", "2024-01-02T00:00:00+05:45"},
		{"half an hour skipped", hour, "Australia/Lord_Howe", "2024-10-06T01:10:00+10:30", "2024-10-06T02:30:00+11:00"},
		{"half an hour repeated", hour, "Australia/Lord_Howe", "2024-04-07T01:10:00+11:00", "2024-04-07T02:00:00+10:30"},
		{"skipped midnight", day, "America/Havana", "2024-03-09T12:00:00-05:00", "2024-03-10T01:00:00-04:00"},
		{"repeated midnight, first", day, "America/Havana", "2024-11-02T12:00:00-04:00", "2024-11-03T00:00:00-04:00"},
		{"repeated midnight, second", day, "America/Havana", "2024-11-03T00:30:00-04:00", "2024-11-04T00:00:00-05:00"},
		{"set back at midnight", day, "America/Santiago", "2024-04-06T23:30:00-03:00", "2024-04-07T00:00:00-04:00"},
		{"set back across midnight", day, "America/St_Johns", "2010-11-06T23:30:00-03:30", "2010-11-08T00:00:00-03:30"},
		{"skipped day", day, "Pacific/Apia", "2011-12-29T12:00:00-10:00", "2011-12-31T00:00:00+14:00"},
		{"unknown zone", day, "Mars/Olympus", "2024-01-01T10:00:00Z", "2024-01-02T00:00:00Z"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := endOf(tt.window, tt.zone, parse(t, tt.at)); got != parse(t, tt.end) {
				t.Errorf("window ends at %v, want %s", time.Unix(0, int64(got)).UTC(), tt.end)
			}
		})
	}
}

func parse(t *testing.T, text string) admission.Wall {
	t.Helper()
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		t.Fatal(err)
	}
	return admission.Wall(at.UnixNano())
}

func TestLastWindowNeverEnds(t *testing.T) {
	if got := endOf(admission.WindowMonth, "", math.MaxInt64-1); got != math.MaxInt64 {
		t.Errorf("window ends at %d, want the largest time", got)
	}
}

func TestCheckZone(t *testing.T) {
	for _, name := range []string{"", "UTC", "Etc/GMT+5", "America/Port-au-Prince", "America/Argentina/Buenos_Aires"} {
		if err := CheckZone(name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"Local", "localtime", "right/UTC", "utc", "America", "Europe//Paris", "../UTC", "+02:00", "Mars/Olympus"} {
		if CheckZone(name) == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}
