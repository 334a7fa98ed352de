package relay

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/admitd/admit/client"
)

const (
	// MinTakeover and MaxTakeover bound Config.Takeover.
	MinTakeover, MaxTakeover = time.Second, time.Minute

	standbyPoll = 500 * time.Millisecond
	retryPoll   = time.Second
	// stopGrace is how long the batch in flight may take after Run's context ends.
	stopGrace              = 10 * time.Second
	minBackoff, maxBackoff = 50 * time.Millisecond, 5 * time.Second
)

// Config configures a relay.
type Config struct {
	Database Database
	Table    Table
	Admit    *client.Client
	Log      *slog.Logger
	// Poll is how often an idle relay reads the table without a notification.
	Poll time.Duration
	// Takeover is how long the active relay may be silent before a standby replaces it.
	Takeover time.Duration
	// Drain makes Run return once no row is ready to deliver, or after failing for DrainTimeout.
	Drain        bool
	DrainTimeout time.Duration
}

// Totals counts the rows that a relay delivered or set aside with an error.
type Totals struct {
	Delivered, SetAside int
	// Waiting reports that a drain left shed rows in the table.
	Waiting bool
}

type relay struct {
	Config
	stop          context.Context
	totals        Totals
	connected     bool
	active        bool // whether the relay last logged itself as active
	failingSince  time.Time
	loggedShed    time.Time
	nextLookAhead time.Time
}

// Run relays rows until ctx ends, and then returns ctx's error. It retries all failures except a wrong
// login, database, table or pool mode at the start. With Drain, it also returns once the table is
// drained, or after failing for DrainTimeout.
func Run(ctx context.Context, config Config) (Totals, error) {
	r := &relay{Config: config, stop: ctx}
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, cancel) })()
	for {
		err := r.serve(work)
		if r.stopping() {
			return r.totals, ctx.Err()
		}
		if r.failingSince.IsZero() {
			r.failingSince = time.Now()
		}
		failing := time.Since(r.failingSince)
		if err == nil || (!r.connected && misconfigured(err)) || (r.Drain && failing >= r.DrainTimeout) {
			return r.totals, err
		}
		backoff := min(max(failing/2, minBackoff), maxBackoff)
		r.Log.Warn("relay interrupted", "error", err, "retry_in", backoff.Round(time.Millisecond))
		r.sleep(backoff)
	}
}

// misconfigured matches a wrong pool mode, and the SQLSTATE classes for authorization,
// database, schema and table.
func misconfigured(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, errSharedBackend) || (ok && slices.Contains([]string{"28", "3D", "3F", "42"}, e.Code[:min(2, len(e.Code))]))
}

func (r *relay) stopping() bool { return r.stop.Err() != nil }

func (r *relay) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.stop.Done():
	}
}

// serve runs one session. It returns nil only if the table is drained or the relay is stopping.
func (r *relay) serve(ctx context.Context) error {
	s, err := openSession(r.stop, r.Database, r.Table)
	if err != nil {
		return err
	}
	defer s.close()
	r.connected = true
	if active, err := r.standBy(r.stop, s); !active || err != nil {
		return err
	}
	if !r.active { // it takes the lock again after every failure
		r.active = true
		r.Log.Info("relay active", "table", r.Table.name())
	}
	if err := r.resend(ctx, s); err != nil {
		return err
	}
	for !r.stopping() {
		s.notified = false
		busy, err := r.round(ctx, s)
		if err != nil {
			return err
		}
		r.failingSince = time.Time{}
		if busy {
			continue
		}
		r.totals.Waiting, err = s.waiting(ctx)
		if err != nil || r.Drain {
			return err
		}
		limit := r.Poll
		if r.totals.Waiting {
			limit = min(limit, retryPoll)
		}
		if err := s.wait(r.stop, limit, r.Takeover/4); err != nil {
			return err
		}
	}
	return nil
}

// round gives new rows and retries one turn each, so that neither starves the other.
func (r *relay) round(ctx context.Context, s *session) (busy bool, err error) {
	fresh, err := s.newRows(ctx)
	if err == nil {
		err = r.deliver(ctx, s, fresh)
	}
	if err != nil {
		return false, err
	}
	if err := r.lookAhead(ctx, s, fresh); err != nil {
		return false, err
	}
	var dueBy *time.Time
	if r.Drain {
		dueBy = &s.opened // one try each, or a full queue could keep a drain going for ever
	}
	retries, err := s.retryRows(ctx, dueBy)
	if err != nil {
		return false, err
	}
	return len(fresh)+len(retries) > 0, r.deliver(ctx, s, retries)
}

// standBy waits for the table's lock. With Drain, it also returns once the active relay has left no
// new rows.
func (r *relay) standBy(ctx context.Context, s *session) (active bool, err error) {
	for first := true; ; first = false {
		active, err = s.lock(ctx)
		if active || err != nil {
			return active, err
		}
		if first {
			r.active = false
			r.Log.Info("relay on standby", "table", r.Table.name())
		}
		evicted, err := s.evict(ctx, r.Takeover)
		if err != nil {
			return false, err
		}
		if evicted {
			r.Log.Warn("ended the session of a silent relay", "takeover", r.Takeover)
		}
		if r.Drain {
			rows, err := s.newRows(ctx)
			if err != nil {
				return false, err
			}
			if len(rows) == 0 {
				r.totals.Waiting, err = s.waiting(ctx)
				return false, err
			}
		}
		r.failingSince = time.Time{}
		r.sleep(standbyPoll)
	}
}
