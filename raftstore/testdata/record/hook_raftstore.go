package raftstore

// logs.sh adds this file to package raftstore, because package admission's tests cannot import format.

import (
	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/internal/format"
)

// EncodeEntry returns a log entry as Raft stores it.
func EncodeEntry(e admission.Entry) ([]byte, error) {
	var ops [][]byte
	for _, op := range e.Ops {
		encoded, err := format.AppendOp(nil, op)
		if err != nil {
			return nil, err
		}
		ops = append(ops, encoded)
	}
	return format.EncodeCommand(format.Stamp{T: e.T, W: e.W, Boundaries: e.Boundaries}, ops, 0)
}
