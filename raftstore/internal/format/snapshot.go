package format

import (
	"fmt"
	"io"
	"iter"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
	"github.com/admitd/admit/raftstore/internal/format/mapper"
)

// snapshotFormat is the version of the frames and rows.
const snapshotFormat = 1

// The writer sleeps after each batch of this many rows, so that the node keeps serving requests. runtime.Gosched
// is not enough: a Go processor with runnable work does not poll the network, so requests would be read only
// every 10 ms.
const (
	rowsInTurn       = 512
	rowsInUrgentTurn = 4096
	turnRest         = 500 * time.Microsecond
)

// deterministic sorts map keys, so that equal states encode to equal bytes.
var deterministic = proto.MarshalOptions{Deterministic: true}

// WriteSnapshot writes a point-in-time view of the state, with the digest of the results that
// led to it. Each row in a block is prefixed with its length.
func WriteSnapshot(w io.Writer, image *admission.Image, results uint64) error {
	return writeSnapshot(w, image.Header(), image.Stream(), results, rowsInTurn)
}

// WriteUrgentSnapshot writes the same bytes as WriteSnapshot, but sleeps less often.
func WriteUrgentSnapshot(w io.Writer, image *admission.Image, results uint64) error {
	return writeSnapshot(w, image.Header(), image.Stream(), results, rowsInUrgentTurn)
}

func writeSnapshot(w io.Writer, head admission.Header, stream iter.Seq[admission.Row], results, turn uint64) error {
	f, err := newFrameWriter(w)
	if err != nil {
		return err
	}
	defer f.close()
	h := headerToStorage(head)
	h.Results = results
	header, err := deterministic.Marshal(h)
	if err != nil {
		return fmt.Errorf("encode a snapshot's header: %w", err)
	}
	if err := f.write(headerFrame, header); err != nil {
		return err
	}
	rows, err := writeRows(f, stream, turn)
	if err != nil {
		return err
	}
	footer, err := deterministic.Marshal(&storagev1.SnapshotFooter{Rows: rows})
	if err != nil {
		return fmt.Errorf("encode a snapshot's footer: %w", err)
	}
	return f.write(footerFrame, footer)
}

func writeRows(f *frameWriter, rows iter.Seq[admission.Row], turn uint64) (count uint64, err error) {
	var (
		block []byte
		own   rowMessage
	)
	for row := range rows {
		if (count+1)%turn == 0 {
			time.Sleep(turnRest)
		}
		m, err := own.of(row)
		if err != nil {
			return 0, err
		}
		size := m.SizeVT()
		if len(block) > 0 && len(block)+size > blockSize {
			if err := f.write(rowsFrame, block); err != nil {
				return 0, err
			}
			block = block[:0]
		}
		block = protowire.AppendVarint(block, uint64(size))
		if hasMaps(m) {
			block, err = deterministic.MarshalAppend(block, m)
		} else {
			block, err = appendMessage(block, m, size)
		}
		if err != nil {
			return 0, fmt.Errorf("encode %T: %w", row, err)
		}
		count++
	}
	if len(block) == 0 {
		return count, nil
	}
	return count, f.write(rowsFrame, block)
}

func headerToStorage(h admission.Header) *storagev1.SnapshotHeader {
	m := mapper.HeaderToStorage(h)
	m.FormatVersion = snapshotFormat
	return m
}
