package provider

import "testing"

func TestSpellingsEndWithThePlainestName(t *testing.T) {
	for plain, names := range map[string][]string{
		"claude-sonnet-4-5": {
			"claude-sonnet-4-5-20250929", "claude-sonnet-4-5@20250929", "anthropic/claude-sonnet-4-5", "global.anthropic.claude-sonnet-4-5-20250929-v1:0",
			"arn:aws:bedrock:us-east-1:1:inference-profile/us.anthropic.claude-sonnet-4-5-20250929-v1:0",
		},
		"claude-sonnet-4":   {"claude-sonnet-4-20250514", "us-gov.anthropic.claude-sonnet-4-20250514-v1:0"},
		"claude-opus-4-6":   {"us.anthropic.claude-opus-4-6-v1", "claude-opus-4-6@default"},
		"claude-3-5-sonnet": {"claude-3-5-sonnet-latest", "claude-3-5-sonnet-v2@20241022"},
		"gpt-4o":            {"gpt-4o-2024-08-06"},
		"gpt-4":             {"gpt-4-0613"},
		"ft:gpt-4o-mini":    {"ft:gpt-4o-mini-2024-07-18:acme::a1"},
		"gemini-2.0-flash":  {"models/gemini-2.0-flash-001"},
		"gemini-preview":    {"gemini-preview-05-20", "gemini-preview-09-2025"},
		"llama3.1":          {"llama3.1:latest"},
		// These only look like snapshots.
		"gpt-5.4": nil, "llama3.1:70b": nil, "deepseek-v3": nil, "text-embedding-3-large": nil, "": nil,
	} {
		for _, name := range append(names, plain) {
			if all := Spellings(name); all[0] != name || all[len(all)-1] != plain {
				t.Errorf("%q has the spellings %q, want it first and %q last", name, all, plain)
			}
		}
	}
}
