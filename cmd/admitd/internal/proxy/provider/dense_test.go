package provider

import (
	"strings"
	"testing"
)

func callWith(t *testing.T, fields string) Call {
	t.Helper()
	c, err := readCall(&Request{Method: "POST", Path: "/v1/responses", Body: []byte("{" + fields + "}")})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// tokens is the higher count of o200k_base and cl100k_base for 1,000 copies of the text.
func TestABudgetReservesAtLeastTheTokensOfDenseText(t *testing.T) {
	for _, c := range []struct {
		text   string
		tokens int64
	}{
		{`2026-03-19,9271,9,118.66,75.57\n`, 20000},
		{`0, 1, `, 6000},
		{`{\"id\":17,\"ok\":true,\"tags\":[\"a\",\"b\"]},`, 15001},
		{`12:04:55.018 WARN 10.0.3.7 GET /v1/x 503\n`, 24000},
		{`9f1c2ab4-77e0-4d3b-a5c8-0be6f41d92aa\n`, 30000},
		{`7f 45 4c e6 0b ad `, 14000},
		{`DFp7DCPoYJeUTDwNmt1FQtNXm/VxI08XQe9wSkLaNdlvnG3+uP1Yhhz8IVElIjeS+Lo83PVzNsfowoGsQBuMqNSd`, 61000},
		{`\tif err := f(&x[i]); err != nil {\n`, 12000},
		{`Πατήστε το πλήκτρο για έξοδο. `, 28001},
		{`將游標移動到本節中標記的那一行。`, 23000},
	} {
		call := callWith(t, `"input": "`+strings.Repeat(c.text, 1000)+`"`)
		if got := call.Most(Limits{Input: 1e6})[Input]; got < c.tokens {
			t.Errorf("%s reserves %d, but has %d tokens", c.text, got, c.tokens)
		}
	}
}

func TestWhatDenseTextReserves(t *testing.T) {
	digits := strings.Repeat("1,", 5000)
	for name, c := range map[string]struct {
		fields         string
		estimate, most int64
	}{
		"prose":             {`"input": "` + strings.Repeat("It is a plain sentence, with some words. ", 1000) + `"`, 10_200, 12_800},
		"numbers":           {`"input": "` + digits + `"`, 2500, 10_000},
		"above the limit":   {`"input": "` + strings.Repeat(digits, 3) + `"`, 7500, 20_000},
		"a tool's input":    {`"input": [{"type": "tool_use", "input": [` + digits + `1]}]`, 2500, 10_000},
		"a schema":          {`"text": {"enum": [` + digits + `1]}`, 0, 10_000},
		"tokens":            {`"input": [` + digits + `1]`, 5000, 6200},
		"UTF-8":             {`"input": "` + strings.Repeat("λ中", 2000) + `"`, 2500, 7500},
		"the same, escaped": {`"input": "` + strings.Repeat(`\u03BB\u4e2d`, 2000) + `"`, 2500, 7500},
		"encrypted":         {`"input": [{"type": "reasoning", "encrypted_content": "` + strings.Repeat("Q7", 2000) + `"}]`, 1000, 1200},
	} {
		call := callWith(t, c.fields)
		estimate, most := call.Estimate[Input], call.Most(Limits{Input: 20_000})[Input]
		if estimate/100 != c.estimate/100 || most/100 != c.most/100 {
			t.Errorf("%s: the estimate is %d and a budget reserves %d, want about %d and %d", name, estimate, most, c.estimate, c.most)
		}
	}
}
