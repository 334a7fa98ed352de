package envoyimport

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/input"
)

var (
	rateLimitKey = regexp.MustCompile(`(?i)^rate_?limits?$`)
	// configKey matches a rate limit configuration, to distinguish it from the other entries of a
	// ConfigMap.
	configKey = regexp.MustCompile(`(?m)(^|[{,])\s*["']?(domain|descriptors)["']?\s*:`)
)

// documents calls read with each non-empty YAML document in text.
func (r *reader) documents(name, text string, read func(*yaml.Node)) {
	defer func(outer string) { r.file = outer }(r.file)
	r.file = name
	if len(text) > MaxFileBytes {
		r.stop(filePosition{name, 1, 1}, "expected at most %d bytes", MaxFileBytes)
	}
	if r.stopped {
		return
	}
	for doc, err := range input.Documents([]byte(text)) {
		if err != nil {
			r.fail(filePosition{name, err.Line, err.Column}, "%.200s", err.Message)
		} else if root := r.resolve(doc.Content[0]); !isNull(root) {
			read(root)
		}
		if r.stopped {
			return
		}
	}
}

// spend counts bytes toward the import's total size limit, and reports whether reading may
// continue.
func (r *reader) spend(at filePosition, bytes int) bool {
	r.bytes += bytes
	if r.bytes > maxTotalBytes {
		r.stop(at, "expected at most %d bytes in all files and ConfigMap entries together", maxTotalBytes)
	}
	return !r.stopped
}

// document reads a configuration or a Kubernetes object.
func (r *reader) document(node *yaml.Node, depth int) {
	if r.tooDeep(node, depth) {
		return
	}
	if node.Kind != yaml.MappingNode {
		r.expected(node, "a mapping with domain and descriptors, or a ConfigMap")
		return
	}
	fields := map[string]*yaml.Node{}
	for _, p := range r.pairs(node, "") {
		if len(p.key.Value) <= maxTextBytes && !isNull(p.value) {
			fields[p.key.Value] = p.value
		}
	}
	if fields["kind"] == nil {
		r.config(node)
		return
	}
	switch kind := r.text(fields["kind"]); {
	case kind == "ConfigMap":
		r.configMap(fields["data"], fields["binaryData"])
	case strings.HasSuffix(kind, "List") && fields["items"] != nil:
		for _, item := range r.items(fields["items"], "a list of objects") {
			r.document(item, depth+1)
		}
	case strings.Contains(strings.ToLower(kind), "ratelimit") || fields["descriptors"] != nil || hasRateLimits(fields["spec"]):
		r.lose(r.at(node), "kind %q is not supported: import the envoyproxy/ratelimit configuration that it generates", kind)
	case kind == "Secret" && (holdsConfig(fields["stringData"], false) || holdsConfig(fields["data"], true)):
		r.lose(r.at(node), "a Secret is not read: decode its rate limit configuration and import the files")
	default:
		r.note(r.at(node), "skipped an object of kind %q", kind)
	}
}

// hasRateLimits reports whether a gateway's custom resource configures rate limits.
func hasRateLimits(node *yaml.Node) bool {
	if node == nil {
		return false
	}
	for i, child := range node.Content {
		if (node.Kind == yaml.MappingNode && i%2 == 0 && rateLimitKey.MatchString(child.Value)) || hasRateLimits(child) {
			return true
		}
	}
	return false
}

// holdsConfig reports whether a value of a Secret's mapping is a configuration.
func holdsConfig(data *yaml.Node, encoded bool) bool {
	return data != nil && slices.ContainsFunc(data.Content, func(value *yaml.Node) bool {
		text := []byte(value.Value)
		if encoded {
			text, _ = base64.StdEncoding.DecodeString(value.Value) // the mapping's keys are not base64
		}
		return configKey.Match(text)
	})
}

func (r *reader) configMap(data, binary *yaml.Node) {
	if binary != nil {
		r.lose(r.at(binary), "binaryData is not read: decode it and import the files")
	}
	if data == nil {
		return
	}
	for _, p := range r.pairs(data, "a mapping of file names to their text") {
		switch name, text := r.text(p.key), p.value.Value; {
		case !r.spend(r.at(p.key), len(text)):
			return
		case p.value.Kind != yaml.ScalarNode:
			r.expected(p.value, "a file's text, after |")
		case configKey.MatchString(text):
			r.documents(fmt.Sprintf("%s[%s]", r.file, name), text, r.config)
		default:
			r.note(r.at(p.key), "skipped %q, which has no domain or descriptors", name)
		}
	}
}
