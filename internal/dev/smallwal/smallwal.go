// Package smallwal makes the stores that a test starts in its own process cheaper. A store preallocates each segment
// of its log, and in a memory file system the default of 64 MiB costs more CPU time than most tests do.
package smallwal

import wal "github.com/hashicorp/raft-wal"

// Use makes new log segments 2 MiB. Call it from TestMain.
func Use() { wal.DefaultSegmentSize = 2 << 20 }
