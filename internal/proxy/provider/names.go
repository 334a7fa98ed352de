package provider

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// vendorPrefix is Bedrock's region and maker, as in us.anthropic.claude-sonnet-4.
	vendorPrefix = regexp.MustCompile(`^([a-z-]+\.)?(ai21|amazon|anthropic|cohere|deepseek|google|meta|mistral|openai|qwen|writer)\.`)
	// snapshotSuffix is one date or revision: -2024-08-06, -20250514, @20250514, -0613, -001, -05-20, -v1:0 or -latest.
	snapshotSuffix = regexp.MustCompile(`(-20\d\d-\d\d-\d\d|-20\d{6}|@\w+|-\d\d-20\d\d|-\d\d-\d\d|-\d{4}|-00\d|-v\d+:\d+|[-:]latest)$`)
	// claudeRevision is Bedrock's and Vertex AI's. In other makers' names, such as deepseek-v3, it is the model.
	claudeRevision = regexp.MustCompile(`-v\d$`)
)

// maxModelBytes is more than an ARN has.
const maxModelBytes = 512

// Spellings returns a model's name, and then the names that it has without what a gateway puts before it and a provider
// after it. The last is the plainest: us.anthropic.claude-sonnet-4-20250514-v1:0 ends with claude-sonnet-4.
func Spellings(model string) []string {
	all := []string{model}
	if len(model) > maxModelBytes {
		return all
	}
	add := func(name string) {
		if model = name; name != "" && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	if tuned, isTuned := strings.CutPrefix(model, "ft:"); isTuned { // it has its own price
		base, _, _ := strings.Cut(tuned, ":")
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

// mayEndInSnapshot spares most names the regular expression.
func mayEndInSnapshot(model string) bool {
	return model != "" && isDigit(model[len(model)-1]) || strings.HasSuffix(model, "latest") || strings.Contains(model, "@")
}
