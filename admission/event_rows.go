package admission

import "fmt"

// StreamRow is the stream of a pool that has or had events. It precedes the stream's other rows.
type StreamRow struct {
	Pool string
	// First is the offset of the first EventRow, or of the next event if there is none.
	First uint64
}

// EventRow is a retained event.
type EventRow struct {
	Pool  string
	Event Event
}

// ConsumerRow is a consumer of a stream.
type ConsumerRow struct {
	Pool     string
	Consumer Consumer
}

// OpenPauseRow is a bucket's pause whose end is still to be reported as an event.
type OpenPauseRow struct {
	Pool, Tenant, Bucket string
	Until                Instant
}

func (StreamRow) isRow()    {}
func (EventRow) isRow()     {}
func (ConsumerRow) isRow()  {}
func (OpenPauseRow) isRow() {}

// streamImage is a stream in an Image.
type streamImage struct {
	StreamRow
	events    ordered[*Event]
	consumers ordered[Consumer]
	pauses    ordered[openPause]
}

func (st *stream) image(pool string) streamImage {
	return streamImage{StreamRow{pool, st.first()}, lazyCopy(st.events), lazyCopy(st.consumers), lazyCopy(st.pauses)}
}

func (im streamImage) len() int { return 1 + im.events.Len() + im.consumers.Len() + im.pauses.Len() }

func (im streamImage) export(yield func(Row) bool) bool {
	return yield(im.StreamRow) &&
		exportAll(im.events, yield, func(e *Event) EventRow { return EventRow{im.Pool, *e} }) &&
		exportAll(im.consumers, yield, func(c Consumer) ConsumerRow { return ConsumerRow{im.Pool, c} }) &&
		exportAll(im.pauses, yield, func(p openPause) OpenPauseRow { return OpenPauseRow{im.Pool, p.tenant, p.bucket, p.until} })
}

func (r *restorer) addStreamRow(row Row) error {
	switch row := row.(type) {
	case StreamRow:
		p, err := r.pool(row.Pool)
		if err != nil {
			return err
		}
		if p.stream == nil { // its events are disabled
			p.stream = newStream()
		}
		if row.First == 0 || p.stream.events.Len() > 0 {
			return fmt.Errorf("the stream of pool %q cannot start at offset %d", row.Pool, row.First)
		}
		p.stream.next = row.First
	case EventRow:
		st, err := streamOf(r.pools.byName(row.Pool), row.Pool)
		if err != nil {
			return err
		}
		if row.Event.Offset != st.next {
			return fmt.Errorf("pool %q has event %d, expected %d", row.Pool, row.Event.Offset, st.next)
		}
		st.add(new(row.Event))
	case ConsumerRow:
		p := r.pools.byName(row.Pool)
		if p == nil || p.stream == nil {
			return fmt.Errorf("pool %q has no stream", row.Pool)
		}
		p.stream.consumers.Set(row.Consumer)
	case OpenPauseRow:
		st, err := streamOf(r.pools.byName(row.Pool), row.Pool)
		if err != nil {
			return err
		}
		st.addPause(openPause{row.Tenant, row.Bucket, row.Until})
	}
	return nil
}
