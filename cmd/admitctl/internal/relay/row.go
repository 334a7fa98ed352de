package relay

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// row is a row of the table. Exactly one of entry, event and invalid is set.
type row struct {
	id      int64
	pool    string
	entry   *admitv1.EntrySpec
	event   *admitv1.EventSpec
	invalid error
}

// selectList has the columns in the order in which readRows scans them. Each interval is read twice: as seconds,
// and as its months, so that one with months can be rejected.
const selectList = `id, pool, tenant, key, category, route, group_name, cadence,
	event_type, CASE WHEN event_type IS NOT NULL THEN event_id END,
	due_at, deadline_at, date_part('epoch', due_in), date_part('epoch', deadline_in), date_part('epoch', every),
	max_attempts, cost, dedupe, rerun, costs::text,
	12 * date_part('year', due_in) + date_part('month', due_in),
	12 * date_part('year', deadline_in) + date_part('month', deadline_in),
	12 * date_part('year', every) + date_part('month', every),
	lock_key, keys::text, ordered, catch_up,
	date_part('epoch', max_hold), 12 * date_part('year', max_hold) + date_part('month', max_hold)`

// interval is an interval column. Its seconds count 30 days to a month.
type interval struct{ seconds, months pgtype.Float8 }

// columns holds a row as the application wrote it.
type columns struct {
	id                                           int64
	pool                                         string
	tenant, key, category, route, group, cadence pgtype.Text
	eventType, eventID, costs                    pgtype.Text
	lockKey, keys, catchUp                       pgtype.Text
	dueAt, deadlineAt                            pgtype.Timestamptz
	dueIn, deadlineIn, every, maxHold            interval
	maxAttempts                                  pgtype.Int4
	cost                                         pgtype.Int8
	dedupe, rerun, ordered                       pgtype.Bool
}

func readRows(result pgx.Rows) (rows []row, err error) {
	var c columns
	_, err = pgx.ForEachRow(result, []any{
		&c.id, &c.pool, &c.tenant, &c.key, &c.category, &c.route, &c.group, &c.cadence, &c.eventType, &c.eventID,
		&c.dueAt, &c.deadlineAt, &c.dueIn.seconds, &c.deadlineIn.seconds, &c.every.seconds,
		&c.maxAttempts, &c.cost, &c.dedupe, &c.rerun, &c.costs, &c.dueIn.months, &c.deadlineIn.months, &c.every.months,
		&c.lockKey, &c.keys, &c.ordered, &c.catchUp, &c.maxHold.seconds, &c.maxHold.months,
	}, func() error {
		rows = append(rows, c.row())
		return nil
	})
	return rows, err
}

// row converts the columns to a job or an event. It rejects only values that a request cannot
// express; admit validates the rest.
func (c *columns) row() row {
	r := row{id: c.id, pool: c.pool}
	entry, err := c.entry()
	switch {
	case !c.validText():
		r.invalid = errors.New("a text column is not valid UTF-8")
	case err != nil:
		r.invalid = err
	case !c.eventType.Valid:
		r.entry = entry
	case !proto.Equal(entry, &admitv1.EntrySpec{Tenant: entry.Tenant, Key: entry.Key}):
		r.invalid = errors.New("event_type: cannot be combined with a job's columns; insert two rows")
	default:
		r.event = &admitv1.EventSpec{Id: c.eventID.String, Type: c.eventType.String, Tenant: entry.Tenant, Key: entry.Key}
	}
	return r
}

// validText reports whether the text columns are valid UTF-8. They may not be in a database with
// the SQL_ASCII encoding.
func (c *columns) validText() bool {
	return !slices.ContainsFunc([]string{
		c.pool, c.tenant.String, c.key.String, c.category.String, c.route.String, c.group.String,
		c.cadence.String, c.eventType.String, c.eventID.String, c.lockKey.String, c.keys.String, c.catchUp.String,
	}, func(s string) bool { return !utf8.ValidString(s) })
}

func (c *columns) entry() (e *admitv1.EntrySpec, err error) {
	e = &admitv1.EntrySpec{
		Tenant: c.tenant.String, Key: c.key.String, Category: c.category.String, Route: c.route.String, Group: c.group.String,
		MaxAttempts: c.maxAttempts.Int32, Dedupe: c.dedupe.Bool, LockKey: c.lockKey.String, Ordered: c.ordered.Bool,
	}
	if c.rerun.Valid && (c.rerun.Bool || !c.eventType.Valid) { // an event's row may have false in every boolean column
		e.Rerun = proto.Bool(c.rerun.Bool)
	}
	if c.cost.Valid {
		e.Cost = proto.Int64(c.cost.Int64)
	}
	if c.costs.Valid && json.Unmarshal([]byte(c.costs.String), &e.Costs) != nil {
		err = errors.New(`costs: must be an object of integers, such as {"input": 3000}`)
	}
	if c.keys.Valid && json.Unmarshal([]byte(c.keys.String), &e.Keys) != nil {
		err = errors.New(`keys: must be an object of strings, such as {"user": "u7"}`)
	}
	if c.catchUp.Valid {
		e.CatchUp = admitv1.CatchUp(admitv1.CatchUp_value["CATCH_UP_"+c.catchUp.String])
		if e.CatchUp == admitv1.CatchUp_CATCH_UP_UNSPECIFIED {
			err = fmt.Errorf("catch_up: is %q; use 'OLDEST', 'LATEST' or NULL", c.catchUp.String)
		}
	}
	moment := func(column string, t pgtype.Timestamptz) *timestamppb.Timestamp {
		if t.InfinityModifier != pgtype.Finite {
			err = fmt.Errorf("%s: is %v; use a time from 1970 to 9999, or NULL", column, t.InfinityModifier)
		}
		return timestamppb.New(t.Time)
	}
	duration := func(column string, i interval) *durationpb.Duration {
		if i.months.Float64 != 0 {
			err = fmt.Errorf("%s: has months or years (%.0f mon), which have no fixed length; use days or smaller units, such as '30 days'", column, i.months.Float64)
			return nil
		}
		seconds := i.seconds
		if math.Abs(seconds.Float64) > float64(math.MaxInt64/time.Second) {
			err = fmt.Errorf("%s: is %g seconds; use at most 366 days", column, seconds.Float64)
			return nil
		}
		return durationpb.New(time.Duration(math.Round(seconds.Float64*1e6)) * time.Microsecond)
	}
	if c.maxHold.seconds.Valid {
		e.MaxHold = duration("max_hold", c.maxHold)
	}
	switch {
	case c.dueAt.Valid && c.dueIn.seconds.Valid:
		return e, errors.New("due_at: cannot be combined with due_in; set only one")
	case c.dueAt.Valid:
		e.Due = &admitv1.EntrySpec_DueAt{DueAt: moment("due_at", c.dueAt)}
	case c.dueIn.seconds.Valid:
		e.Due = &admitv1.EntrySpec_DueIn{DueIn: duration("due_in", c.dueIn)}
	}
	switch {
	case c.deadlineAt.Valid && c.deadlineIn.seconds.Valid:
		return e, errors.New("deadline_at: cannot be combined with deadline_in; set only one")
	case c.deadlineAt.Valid:
		e.Deadline = &admitv1.EntrySpec_DeadlineAt{DeadlineAt: moment("deadline_at", c.deadlineAt)}
	case c.deadlineIn.seconds.Valid:
		e.Deadline = &admitv1.EntrySpec_DeadlineIn{DeadlineIn: duration("deadline_in", c.deadlineIn)}
	}
	switch {
	case c.every.seconds.Valid && c.cadence.Valid:
		return e, errors.New("every: cannot be combined with cadence; set only one")
	case c.every.seconds.Valid:
		e.Recurrence = &admitv1.EntrySpec_Every{Every: duration("every", c.every)}
	case c.cadence.Valid:
		e.Recurrence = &admitv1.EntrySpec_Cadence{Cadence: c.cadence.String}
	}
	return e, err
}
