package convert

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
)

// writeList converts the rows of a frequent response with two allocations, however many there are. write fills in the
// room that it is given, which may also hold the message's submessages, and returns the message.
func writeList[Row, Room, Message any](rows []Row, write func(*Room, *Row) *Message) []*Message {
	if len(rows) == 0 {
		return nil
	}
	room, list := make([]Room, len(rows)), make([]*Message, len(rows))
	for i := range rows {
		list[i] = write(&room[i], &rows[i])
	}
	return list
}

// setDuration is durationpb.New for a message that is already allocated.
func setDuration(out *durationpb.Duration, d time.Duration) *durationpb.Duration {
	out.Seconds, out.Nanos = int64(d/time.Second), int32(d%time.Second)
	return out
}
