package config

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// splitAddr splits host:port and validates the port. The host may be empty.
func splitAddr(addr string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(addr)
	if err != nil {
		return "", "", fmt.Errorf("%q is not host:port", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", "", fmt.Errorf("%q is not a port from 0 to 65535", port)
	} else if strconv.FormatUint(n, 10) != port {
		return "", "", fmt.Errorf("port %q must not have leading zeros", port)
	}
	return host, port, nil
}

// WithPeerPort adds DefaultPeerPort to a bare host name or IP address, and returns anything else unchanged.
func WithPeerPort(addr string) string {
	if addr == "" {
		return ""
	}
	if _, err := netip.ParseAddr(addr); err == nil || !strings.Contains(addr, ":") {
		return net.JoinHostPort(addr, DefaultPeerPort)
	}
	return addr
}

// isLoopback reports whether host is localhost or a loopback IP. Other names could resolve to any address.
func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}

// isWildcardHost reports whether host means all interfaces, such as "" or 0.0.0.0. Such an address can be
// listened on, but other machines cannot dial it.
func isWildcardHost(host string) bool {
	if host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}
