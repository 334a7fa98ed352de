package admission

import (
	"fmt"

	"github.com/admitd/admit/admission/internal/eventlog"
)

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

// exportStream yields the rows of a pool's stream, and reports whether to go on.
func (p *poolImage) exportStream(yield func(Row) bool) bool {
	if p.events == nil {
		return true
	}
	return yield(StreamRow{p.name, p.events.First()}) &&
		exportSeq(p.events.Events, yield, func(e *Event) EventRow { return EventRow{p.name, *e} }) &&
		exportSeq(p.events.Consumers, yield, func(c Consumer) ConsumerRow { return ConsumerRow{p.name, c} }) &&
		exportSeq(p.events.Pauses, yield, func(o eventlog.Pause) OpenPauseRow { return OpenPauseRow{p.name, o.Tenant, o.Bucket, o.Until} })
}

func (r *restorer) addStreamRow(row Row) error {
	switch row := row.(type) {
	case StreamRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.events.Restore(row.First) })
	case EventRow:
		if _, err := streamOf(r.pools.byName(row.Pool), row.Pool); err != nil {
			return err
		}
		return r.inPool(row.Pool, func(p *pool) error { return p.events.RestoreEvent(row.Event) })
	case ConsumerRow:
		p := r.pools.byName(row.Pool)
		if p == nil || !p.events.Exists() {
			return fmt.Errorf("pool %q has no stream", row.Pool)
		}
		p.events.Commit(row.Consumer)
	case OpenPauseRow:
		log, err := streamOf(r.pools.byName(row.Pool), row.Pool)
		if err != nil {
			return err
		}
		log.RestorePause(eventlog.Pause{Tenant: row.Tenant, Bucket: row.Bucket, Until: row.Until})
	}
	return nil
}
