package main

import (
	"bytes"
	"strings"
	"testing"
)

// starters are arguments of `policy init`.
var starters = []string{
	"openai --rpm 500 --tpm 200000 --rpd 10000 --tpd 9000000", "openai --model gpt-4o:rpm=3,tpm=30000 --budget 50 --token-budget 900",
	"anthropic --rpm 50 --itpm 30000 --otpm 8000 --budget 50",
	"email --rps 10 --rpm 100 --rph 1000 --rpd 10000", "email --rps 1",
	"self-hosted", "self-hosted --slots 1", "self-hosted --slots 72",
	"jobs", "jobs --slots 1", "webhooks", "webhooks --slots 1",
	"api", "api --plan free:rpm=60,monthly=1000", "api --subscriptions --plan free:rpm=60,monthly=1000 --plan pro:rpm=600,monthly=100000",
}

func TestLintHasNoRemarkOnAStarter(t *testing.T) {
	for _, args := range starters {
		var starter, remarks bytes.Buffer
		run(strings.Fields("policy init "+args), strings.NewReader(""), &starter, &remarks)
		if code := run(strings.Fields("policy lint -"), &starter, &remarks, &remarks); code != 0 || remarks.Len() > 0 {
			t.Errorf("%s: exit code %d: %s", args, code, &remarks)
		}
	}
}
