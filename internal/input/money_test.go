package input

import "testing"

func TestMoney(t *testing.T) {
	for text, want := range map[string]int64{"50": 50_000_000, " 49.99 ": 49_990_000, "-0.69": -690_000, ".000001": 1, "010": 10_000_000, "0": 0} {
		if got, err := Money(text); got != want || err != nil {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "$5", "1,50", "1e3", "1/2", "0.0000001", "9000000000"} {
		if got, err := Money(text); err == nil {
			t.Errorf("%q: got %d", text, got)
		}
	}
}

func TestMeterAmountRefusesCurrencyUnits(t *testing.T) {
	for _, c := range []struct {
		meter, text string
		want        int64 // 0 if it is refused
	}{
		{"money", "2.00", 0}, {"money.budget", "-2.00", 0}, {"money", "+2.00", 0}, {"money", " -2.00", 0},
		{"money", "2", 2}, {"money", "2000000.0", 2_000_000}, {"input", "2.00", 2},
	} {
		if got, err := MeterAmount(c.meter, c.text); got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
}
