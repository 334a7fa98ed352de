package proxy_test

import (
	"net/http"
	"regexp"
	"testing"
)

func TestARecordHasWhatAReplayNeeds(t *testing.T) {
	t.Parallel()
	const (
		model    = "provider: openai" + prices
		estimate = `costs="input=\d+,output=1024,tokens=4096,total=10\d\d,money=102\d\d"`
		charged  = ` actual_costs="input=100,output=7,tokens=4096,total=107,money=320"`
	)
	usage := reply(200, "application/json", `{"usage": {"prompt_tokens": 100, "completion_tokens": 7}}`)
	for name, c := range map[string]struct {
		pool, route string
		target      http.HandlerFunc
		want        string
	}{
		"meters that the policy lacks": {"", model, usage, " " + estimate + charged},
		"a budget":                     {oneDollar, model, usage, " " + estimate + charged},
		"the rest of a budget":         {"buckets: [{name: b, scope: TENANT, capacity: 500, window: MONTH, meter: money.budget}]", model, usage, ` costs="\S+,money=500"` + charged},
		"unbilled":                     {"", model, reply(400, "application/json", "{}"), " " + estimate + ` actual_costs="\S+,output=1024,\S+,money=0"`},
		"refused":                      {"buckets: [{name: b, scope: TENANT, capacity: 5, window: MINUTE}]", model, usage, " " + estimate + "$"},
		"a hashed key":                 {perUser, "keys: [{name: user, header: X-User}]", ok, ` keys="user=2bb80d537b1da3e3" costs="total=1"$`},
		"a category":                   {"categories: {big: default}", model, usage, " category=big "},
		"no permit":                    {"", "allow_paths: [/other]", ok, "$"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, c.pool, c.target).start(c.route)
			r.post("a", completions, chat, "X-User: secret")
			if line := r.callLines(1)[0]; !regexp.MustCompile(` pool=\w+` + c.want).MatchString(line) {
				t.Errorf("%s\nlacks %s", line, c.want)
			}
		})
	}
}
