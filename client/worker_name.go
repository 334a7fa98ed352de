package client

import (
	"fmt"
	"os"
	"strings"
	"sync"
)

// processName is the default ID of a worker. A host name can be longer than an ID, or not be text.
var processName = sync.OnceValue(func() string {
	host, _ := os.Hostname() // the process ID alone still helps
	return fmt.Sprintf("%s:%d", strings.ToValidUTF8(host[:min(len(host), 64)], ""), os.Getpid())
})
