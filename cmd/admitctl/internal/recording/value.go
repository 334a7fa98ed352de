package recording

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
)

// parseNumber parses a field's value as bucket tokens, millionths of a currency unit or
// nanoseconds, depending on the field.
func (m *mapping) parseNumber(text string) (n int64, err error) {
	if m.field == "duration" || m.unit.scale != 0 {
		n, err = m.parseMeasure(text)
	} else if m.isMoney() && strings.Contains(text, ".") && input.LooksLikeMoney(text) {
		err = &input.AmbiguousError{Cause: "the meter money counts millionths; for currency units, use the field money or actual_money, as in --column money=COLUMN"}
	} else {
		n, err = input.Decimal(strings.TrimSuffix(text, ".0")) // data frames write 12.0, which is slow to parse
	}
	if err != nil {
		return 0, err
	}
	return n, m.checkRange(n)
}

func (m *mapping) isMoney() bool { return strings.HasSuffix(quantity(m.field), "costs.money") }

func (m *mapping) parseMeasure(text string) (int64, error) {
	x, err := strconv.ParseFloat(text, 64)
	bare := err == nil && !math.IsNaN(x)
	switch {
	case bare && m.unit.scale == 0 && x != 0:
		return 0, &input.AmbiguousError{Cause: "it has no unit; use the field duration_s or duration_ms, as in --column duration_ms=COLUMN"}
	case bare:
		return int64(math.Round(max(-1, min(x*m.unit.scale, 2*admission.MaxTokens)))), nil // clamped, but still invalid if it was out of range
	case strings.Contains(text, ","):
		return 0, &input.AmbiguousError{Cause: "a comma can separate thousands or decimals; write the number like 1234.5"}
	case m.field != "duration":
		return input.Money(text)
	}
	d, err := input.Duration(strings.ReplaceAll(text, " ", ""))
	return int64(d), err
}

func (m *mapping) checkRange(n int64) error {
	switch {
	case m.field == "duration" && (n < 0 || n > int64(maxDuration)):
		return fmt.Errorf("expected 0 to %.0f hours; check the unit", maxDuration.Hours())
	case n < 0 || n > admission.MaxTokens:
		return errors.New("expected 0 to 2^53")
	}
	return nil
}

// roundedNumber is how spreadsheets save a long number.
var roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

// checkName refuses a tenant, category or key that was damaged when its file was saved.
func checkName(text string) error {
	switch {
	case !utf8.ValidString(text):
		return errors.New("it is not UTF-8; save the file as UTF-8")
	case strings.Contains(text, "E+") && roundedNumber.MatchString(text):
		return errors.New("a spreadsheet has rounded this number; format the column as text")
	}
	return nil
}

// toID returns text unchanged if it is a valid ID. Otherwise it keeps up to 48 bytes, replaces the
// invalid characters and appends a hash, so that "a b" and "a,b" stay distinct.
func toID(text string) string {
	if admission.TenantID.Valid(text) {
		return text
	}
	start := strings.Map(func(r rune) rune {
		if !admission.TenantID.Allows(r) {
			return '_'
		}
		return r
	}, text[:min(len(text), 48)])
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s-%x", start, sum[:6])
}
