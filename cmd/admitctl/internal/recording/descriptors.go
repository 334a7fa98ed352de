package recording

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/admitd/admit/internal/envoy/descriptor"
	"github.com/admitd/admit/internal/envoy/forwardauth"
)

// maxDescriptorEntries bounds the entries of all descriptors together.
const maxDescriptorEntries = 32

// descriptorList is the value of --descriptors: the entries of each descriptor, with columns in place of headers.
type descriptorList [][]forwardauth.Entry

func parseDescriptors(text string) (list descriptorList, _ error) {
	if text == "" {
		return nil, nil
	}
	for entries := range strings.SplitSeq(text, "/") {
		var d []forwardauth.Entry
		for text := range strings.SplitSeq(entries, ",") {
			entry, err := forwardauth.ParseEntry(text, "the flag")
			if err != nil {
				return nil, err
			}
			d = append(d, entry)
		}
		list = append(list, d)
	}
	if n := len(list.entries()); n > maxDescriptorEntries {
		return nil, fmt.Errorf("expected at most %d entries, got %d", maxDescriptorEntries, n)
	}
	return list, nil
}

func (l descriptorList) entries() []forwardauth.Entry { return slices.Concat(l...) }

// fill returns the descriptors with a row's values. Like Envoy, it skips one that lacks a value.
func (l descriptorList) fill(values []string) (all [][]descriptor.Entry) {
	for _, entries := range l {
		own := values[:len(entries)]
		values = values[len(entries):]
		if slices.Contains(own, "") {
			continue
		}
		d := make([]descriptor.Entry, len(entries))
		for i := range entries {
			d[i] = descriptor.Entry{Key: entries[i].Key, Value: own[i], Path: entries[i].IsPath()}
		}
		all = append(all, d)
	}
	return all
}

// addEntries adds a field for each entry of --descriptors, to read its value from a row.
func (fs *fields) addEntries(t *table, form *format, entries []forwardauth.Entry) {
	for i := range entries {
		f := &field{name: "descriptor " + entries[i].Key, flagged: true, entry: &entries[i]}
		m := mapping{field: f.name}
		if entries[i].Name == "" {
			m.value, _ = entries[i].Value(nil) // a constant cannot fail
		} else {
			m.names = strings.Split(entries[i].Name, "+")
		}
		f.addChoice(t, form, m)
		fs.entries, fs.all = append(fs.entries, f), append(fs.all, f)
	}
}

// parseEntries fills in r.row.entries. It returns false for a request that forward auth rejects before it takes any tokens.
func (r *fileReader) parseEntries() (valid bool) {
	for i, f := range r.fields.entries {
		r.row.entries[i] = ""
		c := f.choose()
		if c == nil {
			r.doubt("a descriptor is left out, because its " + f.entry.Key + " has no value")
			continue
		}
		text := c.text("/")
		if f.entry.IsAddress() {
			text = joinLists(c.columns)
		}
		if client := c.columns[0]; len(c.columns) == 1 && client.list != "" {
			if columns := r.forwardedColumns(client); columns != "" {
				r.doubt(f.name + " is the address of the last proxy, and another column has the forwarded ones; if the gateway uses those, write " +
					f.entry.Key + "=" + addressPrefix + columns + ":HOPS")
			}
		}
		value, err := f.entry.Value([]string{text})
		if err != nil && f.entry.IsAddress() {
			r.doubt("left out, because " + f.name + " is not one address; for a list or a port, write address:COLUMN:HOPS")
			return false
		} else if err != nil {
			r.doubt("left out, requests with an ambiguous path, which forward auth rejects; if your gateway decides them, write header:COLUMN")
			return false
		}
		if r.format.envoy {
			r.doubtAsEnvoy(f, c, value)
		}
		r.row.entries[i] = shortened(value)
	}
	if len(r.fields.entries) > 0 && r.table.column("status").value == "401" {
		r.doubt("requests with status 401 are charged, although a gateway may refuse them before it asks admit")
	}
	return true
}

// doubtAsEnvoy records a warning (see fileReader.doubt) if Envoy itself would have sent a different value than
// forward auth, whose rules the replay uses.
func (r *fileReader) doubtAsEnvoy(f *field, c *choice, value string) {
	switch {
	case f.entry.IsAddress() && strings.HasSuffix(value, "/64"):
		r.doubt(f.name + " counts an IPv6 network, but Envoy's remote_address counts each address; without proxies, write header:client")
	case f.entry.IsPath() && f.entry.Key != descriptor.PathKey && value != descriptor.FoldPath(value):
		r.doubt(f.name + " ignores case, a trailing slash and ;parameters, but Envoy's values keep them; write header:path")
	case f.entry.IsHeader() && slices.Equal(c.names, []string{"path"}) && value != r.table.column("uri").value:
		r.doubt(f.name + " has no query, but Envoy's :path header has one; write header:uri for that, or path:path")
	}
}

// shortened truncates a long value. It keeps the start, which rules match, and appends a hash so that different values
// stay distinct.
func shortened(value string) string {
	if len(value) <= maxEntry {
		return value
	}
	return fmt.Sprintf("%s-%x", value[:maxEntry], sha256.Sum256([]byte(value)))
}
