package recording

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/internal/input"
)

const maxCachedMinutes, maxTimeLength = 100_000, 64

// clock reads the times of one file.
//
// input.TimeFormat parses many date formats, but is too slow to call for every row. So the seconds are cut out, and
// the parsed minute is cached: "1/31/2030 1:30:07.5 PM" is the minute {"1/31/2030 1:30", " PM"} plus 7.5 s.
type clock struct {
	format  input.TimeFormat
	minutes map[[2]string]int64
	// These record whether any time so far clearly had the day first (31/01) or the month first (01/31), and whether
	// any had nonzero seconds or a fraction of a second.
	dayFirst, monthFirst, seconds, fraction bool
}

func newClock(format input.TimeFormat) *clock {
	return &clock{format: format, minutes: map[[2]string]int64{}}
}

var errTime = errors.New("expected a time from 1970 to 2199, such as 2030-01-31T12:00:00Z, or Unix time with 10, 13, 16 or 19 digits; for times that count from zero, pass --column time_s=COLUMN or time_ms=COLUMN")

func (c *clock) parse(text string) (unixNano int64, err error) {
	switch whole, fraction, rest := cutDecimal(text); {
	case len(text) > maxTimeLength:
		return 0, errTime
	case rest != "":
		unixNano, err = c.parseDate(text)
	case len(whole) < 10 || len(whole) > 19 || len(whole)%3 != 1 || whole[0] > '6':
		return 0, errTime
	default:
		unixNano = padDigits(whole+fraction, 19)
	}
	c.notePrecision(unixNano)
	return unixNano, err
}

func (c *clock) notePrecision(unixNano int64) {
	c.seconds, c.fraction = c.seconds || unixNano%60e9 != 0, c.fraction || unixNano%1e9 != 0
}

// origin is the zero point of relative times (time_s and time_ms). It is also the default start of a simulation.
var origin = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// parseOffset parses a time relative to origin, in units of scale nanoseconds. A number that is too large to be an
// offset is parsed as Unix time.
func (c *clock) parseOffset(text string, scale float64) (unixNano int64, _ error) {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || !(x >= 0) {
		return 0, errors.New("expected a number from 0, such as 12.5")
	}
	if x*scale >= 1e18 {
		return c.parse(text)
	}
	unixNano = origin.UnixNano() + int64(math.Round(x*scale))
	c.notePrecision(unixNano)
	return unixNano, nil
}

func (c *clock) parseDate(text string) (int64, error) {
	if len(text) > 12 && text[2] == '/' && text[6] == '/' && text[11] == ':' { // 31/Jan/2030:12:00:00 +0000
		text = text[:11] + " " + text[12:]
	}
	minute, nanos := [2]string{text}, int64(0)
	if i := strings.IndexByte(text, ':') + len(":04"); i > len(":04") && i < len(text) && text[i] == ':' {
		whole, fraction, rest := cutDecimal(text[i+1:])
		if len(whole) != 2 || whole > "60" {
			return 0, errTime
		}
		minute, nanos = [2]string{text[:i], rest}, padDigits(whole+fraction, 11)
	}
	if start, known := c.minutes[minute]; known {
		return start + nanos, nil
	}
	t, err := c.parseMinute(minute[0] + minute[1])
	if err != nil {
		return 0, err
	}
	if len(c.minutes) == maxCachedMinutes {
		clear(c.minutes)
	}
	c.minutes[[2]string{strings.Clone(minute[0]), strings.Clone(minute[1])}] = t.UnixNano()
	return t.UnixNano() + nanos, nil
}

var dayAndMonth = regexp.MustCompile(`^(\d\d?)[-/. ]+(\d\d?)[-/. ]`)

func (c *clock) parseMinute(text string) (time.Time, error) {
	t, err := c.format.Parse(text)
	if err != nil {
		return t, err
	}
	if t.Year() < 1970 || t.Year() > 2199 {
		return t, errTime
	}
	if m := dayAndMonth.FindStringSubmatch(text); m != nil {
		first, _ := strconv.Atoi(m[1])
		second, _ := strconv.Atoi(m[2])
		if (first > 12 && c.monthFirst) || (second > 12 && c.dayFirst) {
			return t, &input.AmbiguousError{Cause: "earlier rows have the day and the month in the other order; write the dates as YYYY-MM-DD"}
		}
		c.dayFirst, c.monthFirst = c.dayFirst || first > 12, c.monthFirst || second > 12
	}
	return t, nil
}

// cutDecimal splits "07.5Z" into "07", "5" and "Z".
func cutDecimal(text string) (whole, fraction, rest string) {
	whole, rest = cutDigits(text)
	if rest != "" && (rest[0] == '.' || rest[0] == ',') {
		fraction, rest = cutDigits(rest[1:])
	}
	return whole, fraction, rest
}

func cutDigits(text string) (digits, rest string) {
	rest = strings.TrimLeft(text, "0123456789")
	return text[:len(text)-len(rest)], rest
}

// padDigits pads digits with zeros on the right, or truncates them, to width digits, and returns the number.
func padDigits(digits string, width int) (n int64) {
	for i := range width {
		n *= 10
		if i < len(digits) {
			n += int64(digits[i] - '0')
		}
	}
	return n
}
