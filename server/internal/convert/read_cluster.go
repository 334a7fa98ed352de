package convert

import (
	"net"
	"strconv"
	"strings"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxAddr fits the longest host name, plus brackets and a port.
const maxAddr = 300

func ReadJoin(in *admitv1.JoinRequest) (addr string, err error) {
	c := NewChecker()
	return c.address("peer_addr", in.GetPeerAddr()), c.Err()
}

func ReadMember(in interface{ GetNodeId() string }) (id string, err error) {
	c := NewChecker()
	return c.asciiID("node_id", in.GetNodeId()), c.Err()
}

func ReadTransfer(in *admitv1.TransferRequest) (id string, err error) {
	c := NewChecker()
	return c.optional(c.asciiID, "node_id", in.GetNodeId()), c.Err()
}

// address validates a host:port that can be dialed.
func (c Checker) address(field, v string) string {
	if len(v) > maxAddr {
		c.Fail(field, "has %d bytes, at most %d are allowed", len(v), maxAddr)
		return ""
	}
	host, port, err := net.SplitHostPort(v)
	if err != nil || host == "" || strings.ContainsFunc(host, notInHost) {
		c.Fail(field, "is %q, must be host:port", v)
		return ""
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		c.Fail(field, "is %q, must have a port from 1 to 65535", v)
	}
	return v
}

// notInHost reports whether r is invalid in both host names and IP addresses.
func notInHost(r rune) bool { return !isNameRune(r) && r != ':' && r != '%' }
