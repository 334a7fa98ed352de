package provider

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// vendorPrefix is Bedrock's region and maker, as in us.anthropic.claude-sonnet-4.
	vendorPrefix = regexp.MustCompile(`^([a-z-]+\.)?(ai21|amazon|anthropic|cohere|deepseek|google|meta|mistral|openai|qwen|writer)\.`)
	// snapshotSuffix is one date or revision, such as -2024-08-06, -20250514, @20250514, -0613, -001, -05-20,
	// -v1:0 or -latest.
	snapshotSuffix = regexp.MustCompile(`(-20\d\d-\d\d-\d\d|-20\d{6}|@\w+|-\d\d-20\d\d|-\d\d-\d\d|-\d{4}|-00\d|-v\d+:\d+|[-:]latest)$`)
	// claudeRevision matches the revision that Bedrock and Vertex AI append to Claude's names. In other makers' names,
	// such as deepseek-v3, that suffix is part of the model.
	claudeRevision = regexp.MustCompile(`-v\d$`)
)

// maxModelBytes is the longest model name that Spellings simplifies. It exceeds the length of a Bedrock ARN.
const maxModelBytes = 512

// Spellings returns a model's name, followed by shorter forms without gateway prefixes and version suffixes. The last
// is the plainest: for us.anthropic.claude-sonnet-4-20250514-v1:0 it is claude-sonnet-4.
func Spellings(model string) []string {
	all := []string{model}
	if len(model) > maxModelBytes {
		return all
	}
	add := func(name string) {
		model = name
		if name != "" && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	if base := BaseModel(model); base != model { // it has its own price
		add("ft:" + base)
	}
	add(model[strings.LastIndexByte(model, '/')+1:])
	if strings.Contains(model, ".") {
		add(vendorPrefix.ReplaceAllString(model, ""))
	}
	for mayEndInSnapshot(model) {
		at := snapshotSuffix.FindStringIndex(model)
		if at == nil && strings.HasPrefix(model, "claude-") {
			at = claudeRevision.FindStringIndex(model)
		}
		if at == nil {
			break
		}
		add(model[:at[0]])
	}
	return all
}

// BaseModel returns the model from which one such as ft:gpt-4o:acme was fine-tuned, or else the model itself.
func BaseModel(model string) string {
	if rest, tuned := strings.CutPrefix(model, "ft:"); tuned {
		model, _, _ = strings.Cut(rest, ":")
	}
	return model
}

// mayEndInSnapshot is a cheap check that lets most names skip the snapshotSuffix regular expression.
func mayEndInSnapshot(model string) bool {
	return (model != "" && isDigit(model[len(model)-1])) || strings.HasSuffix(model, "latest") || strings.Contains(model, "@")
}
