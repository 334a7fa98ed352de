//go:build !linux

package disk

import (
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

func segmentFiles() types.VFS { return walfs.New() }
