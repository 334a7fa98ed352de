package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/admitd/admit/client"
)

// legacyGroup is a group of errors that is older than errors.Join. errors.As finds its members, and Unwrap does not.
type legacyGroup []error

func (g legacyGroup) Error() string          { return "several errors" }
func (g legacyGroup) WrappedErrors() []error { return g }
func (g legacyGroup) As(target any) bool     { return errors.As(errors.Join(g...), target) }
func (g legacyGroup) Is(target error) bool   { return errors.Is(errors.Join(g...), target) }

// noRows is a miss with a cause.
type noRows struct{ cause error }

func (noRows) Error() string        { return "no rows" }
func (noRows) Is(target error) bool { return target == client.ErrNothingFound }
func (e noRows) Unwrap() error      { return e.cause }

// handleOnce runs w until its handler has had the jobs a, b and c, and checks their releases and that of the call's permit, p.
func handleOnce(t *testing.T, w client.Worker, handler func([]*client.Claim) error, want string) {
	t.Helper()
	f := oneBatch()
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		w.Client, w.Pool, w.BatchSize = c, "p", 3
		w.BatchHandler = func(_ context.Context, batch []*client.Claim) error {
			stop()
			return handler(batch)
		}
		err := w.Run(ctx)
		if got := releasedAs(f); err != nil || got != want {
			t.Errorf("released %s, want %s; ended with %v", got, want, err)
		}
	})
}

func TestNoErrorOfABatchIsDropped(t *testing.T) {
	down, deadA := errors.New("HTTP 503"), client.BatchError{"a": client.Dead{}}
	for name, tc := range map[string]struct {
		err        error
		jobs, call string
	}{
		"alone":             {errors.Join(deadA, nil), "a:DEAD b:DONE c:DONE", "DONE"},
		"with text":         {fmt.Errorf("send: %w", deadA), "a:DEAD b:DONE c:DONE", "DONE"},
		"with a code":       {client.Failure{Code: "x", Err: deadA}, "a:DEAD b:DONE c:DONE", "DONE"},
		"joined":            {errors.Join(deadA, down), "a:DEAD b:FAILED c:FAILED", "FAILED"},
		"empty and joined":  {errors.Join(down, client.BatchError{"a": nil}), "a:FAILED b:FAILED c:FAILED", "FAILED"},
		"nested":            {fmt.Errorf("send: %w", fmt.Errorf("%w, %w", down, deadA)), "a:DEAD b:FAILED c:FAILED", "FAILED"},
		"in a legacy group": {legacyGroup{down, deadA}, "a:DEAD b:FAILED c:FAILED", "FAILED"},
		"two":               {errors.Join(deadA, client.BatchError{"a": nil, "b": down}), "a:DEAD b:FAILED c:DONE", "DONE"},
		"two for one key":   {errors.Join(client.BatchError{"a": client.ErrNothingFound}, client.BatchError{"a": down}), "a:FAILED b:DONE c:DONE", "DONE"},
		"beside a 429":      {errors.Join(deadA, client.Throttled{}), "a:DEAD b:THROTTLED c:THROTTLED", "THROTTLED"},
		"inside a 429":      {&client.Throttled{Err: deadA}, "a:DEAD b:THROTTLED c:THROTTLED", "THROTTLED"},
		"one job's 429":     {client.BatchError{"a": client.Throttled{}}, "a:THROTTLED b:DONE c:DONE", "DONE"},
		"inside NotStarted": {client.NotStarted{Err: deadA}, "a:DEAD b:NOT_STARTED c:NOT_STARTED", "FAILED"},
		"inside Dead":       {client.Dead{Err: client.BatchError{"a": down}}, "a:FAILED b:DEAD c:DEAD", "FAILED"},
		"a wrong key later": {errors.Join(deadA, client.BatchError{"x": down}), "a:DEAD b:FAILED c:FAILED", "FAILED"},
		"a wrong key, 429":  {errors.Join(client.BatchError{"x": down}, client.Throttled{}), "a:THROTTLED b:THROTTLED c:THROTTLED", "THROTTLED"},
	} {
		t.Run(name, func(t *testing.T) {
			handler := func([]*client.Claim) error { return tc.err }
			handleOnce(t, client.Worker{ResultDecides: true}, handler, tc.jobs)
			if tc.call == "THROTTLED" { // the call pool waits, not the jobs
				tc.jobs = strings.ReplaceAll(tc.jobs, "THROTTLED", "NOT_STARTED")
			}
			handleOnce(t, client.Worker{CallPool: "calls", Lanes: []string{"bulk"}}, handler, tc.jobs+" p:"+tc.call)
		})
	}
}

func TestANilErrorDoesNotUndoFail(t *testing.T) {
	handleOnce(t, client.Worker{}, func(batch []*client.Claim) error {
		batch[0].Fail(client.Dead{})
		batch[0].Fail(nil)
		return nil
	}, "a:DEAD b:DONE c:DONE")
}

func TestAWrongKeyIsLoggedWithoutResultDecides(t *testing.T) {
	var log strings.Builder
	w := client.Worker{Log: slog.New(slog.NewTextHandler(&log, nil))}
	handleOnce(t, w, func([]*client.Claim) error { return client.BatchError{"x": client.Dead{}} }, "a:DONE b:DONE c:DONE")
	if got := strings.Count(log.String(), "not in its batch"); got != len(ways) {
		t.Errorf("%d workers logged %s", len(ways), &log)
	}
}

func TestAMissHidesNoError(t *testing.T) {
	miss, down := client.ErrNothingFound, errors.New("HTTP 503")
	for _, tc := range []struct {
		err  error
		want string
	}{
		{fmt.Errorf("poll: %w", errors.Join(miss, miss)), "p:DONE"},
		{noRows{cause: down}, "p:DONE"},
		{fmt.Errorf("%w: %w", miss, errors.New("no rows")), "p:DONE"},
		{fmt.Errorf("poll: %w", errors.Join(miss, down)), "p:FAILED"},
		{legacyGroup{miss, down}, "p:FAILED"},
		{errors.Join(miss, client.Throttled{}), "p:THROTTLED"},
		{client.Dead{Err: miss}, "p:DEAD"},
	} {
		f := &fake{}
		inBubble(t, f, func(t *testing.T, c *client.Client) {
			_ = c.Do(t.Context(), work, func(context.Context, *client.Permit) error { return tc.err })
			if got := releasedAs(f); got != tc.want {
				t.Errorf("%q: released %s, want %s", tc.err, got, tc.want)
			}
		})
	}
}
