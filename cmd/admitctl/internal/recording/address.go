package recording

import (
	"errors"
	"net/netip"
	"regexp"
	"strings"

	"github.com/admitd/admit/internal/envoy/forwardauth"
)

// This file finds the client among the addresses in a log.

// addressPrefix starts a --column value such as address:client:1.
const addressPrefix = "address:"

// parseAddress parses a --column value of the form address:COLUMN[:HOPS]. HOPS, the number of trusted proxies, defaults
// to 0.
func (m *mapping) parseAddress(text string) error {
	if m.field != "tenant" && !strings.HasPrefix(m.field, "keys.") {
		return errors.New("only the tenant or a key can be an address")
	}
	if strings.Count(text, ":") == 1 {
		text += ":0"
	}
	entry, err := forwardauth.ParseEntry(m.field+"="+text, "the flag")
	m.names, m.address = strings.Split(entry.Name, "+"), &entry
	return err
}

// joinLists returns the addresses of some columns as one list.
func joinLists(columns []*column) string {
	var lists []string
	for _, c := range columns {
		if c.whole() != "" {
			lists = append(lists, c.whole())
		}
	}
	return strings.Join(lists, ",")
}

// reduceClients sets each of the format's client columns to the last address in its list, the only one that a client
// cannot forge. The full text stays in column.list.
func (r *fileReader) reduceClients() {
	for _, c := range r.fields.clients {
		c.list, c.value = c.value, forwardauth.Client(c.value, 0)
	}
}

// doubtAddress records a warning (see fileReader.doubt) if the value that a field just read seems not to identify
// the real client: it is a list of addresses, a proxy's address, or has a port.
func (r *fileReader) doubtAddress(c *choice) {
	if c == nil || c.address != nil || len(c.columns) != 1 {
		return
	}
	col := c.columns[0]
	switch {
	case strings.Contains(col.whole(), ",") && endsWithAddress(col.whole()):
		r.doubt(c.field + " is read from a list of addresses; state your proxies with " + c.addressFlag(col.name))
	case col.list != "":
		if columns := r.forwardedColumns(col); columns != "" {
			r.doubt(c.field + " is the address of the last proxy, and another column has the forwarded ones; state your proxies with " + c.addressFlag(columns))
		}
	case strings.Contains(col.value, ":") && hasPort(col.value):
		r.doubt(c.field + " has a port, so each connection counts separately; drop it with --column " + c.field + "=address:" + col.name)
	}
}

// forwardedColumns returns "OTHER+CLIENT" if another column may hold X-Forwarded-For, and has an address other than the
// one in client. Otherwise it returns "".
func (r *fileReader) forwardedColumns(client *column) string {
	for _, c := range r.table.present {
		if c.mayForward && strings.ContainsAny(c.value, ".:") && hasOtherAddress(c, client.value) {
			return c.name + "+" + client.name
		}
	}
	return ""
}

// forwardColumn matches the normalized names (see fold) of the columns that may hold X-Forwarded-For.
var forwardColumn = regexp.MustCompile(`^(prefix|xff|(extra|header)\d\d?|[\w.]{0,20}forwardedfor)$`)

// hasOtherAddress reports whether column c has an IP address other than client. An address with a port counts only if
// the column's name contains "forwarded". In other columns it is an upstream or a host.
func hasOtherAddress(c *column, client string) bool {
	for item := range strings.SplitSeq(c.value, ",") {
		item = strings.TrimSpace(item)
		if strings.Contains(fold(c.name), "forwarded") {
			item = forwardauth.Client(item, 0)
		}
		if _, err := netip.ParseAddr(item); err == nil && item != client {
			return true
		}
	}
	return false
}

func (m *mapping) addressFlag(columns string) string {
	return "--column " + m.field + "=" + addressPrefix + columns + ":HOPS"
}

func endsWithAddress(list string) bool {
	_, err := netip.ParseAddr(forwardauth.Client(list, 0))
	return err == nil
}

func hasPort(text string) bool {
	_, err := netip.ParseAddrPort(text)
	return err == nil
}
