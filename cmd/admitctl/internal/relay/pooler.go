package relay

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// probeRounds is how many times requireOwnBackend repeats its check, because other clients' traffic can hide
	// a shared backend.
	probeRounds = 10
	// probeWait is how long all rounds together wait for a connection pooler that may be full. It is also how
	// long requireNotification waits for its notification.
	probeWait = time.Second
	// notifyWait is the timeout for sending a NOTIFY. It is longer, because the pooler may have to open a server
	// connection.
	notifyWait = 2 * time.Second
)

var errSharedBackend = errors.New("the database URL leads to a pooler in transaction or statement mode, such as PgBouncer, " +
	"where the relay's lock and settings would reach other clients; connect directly to PostgreSQL, or use pool_mode = session")

// requireOwnBackend returns errSharedBackend if conn shares its server connection with other
// clients. A pooler does not report its mode, so this looks for the two signs of sharing: conn
// moves to another backend, or a second client reaches conn's. Those checks change no session state,
// so they come before requireNotification. heard returns the channel of conn's last notification.
func requireOwnBackend(ctx context.Context, conn *pgx.Conn, db Database, heard func() string) error {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	own, err := backendPID(ctx, conn)
	if err != nil || own == conn.PgConn().PID() { // no pooler: a pooler's handshake has a fake PID
		return err
	}
	// Probes go to conn's address, and skip ValidateConnect, whose query would block if the pooler is full.
	config, addr := db.config.Copy(), conn.PgConn().Conn().RemoteAddr()
	config.ValidateConnect = nil
	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return db.config.DialFunc(ctx, addr.Network(), addr.String())
	}
	type probe struct {
		pid uint32
		err error
	}
	var pending chan probe
	for range probeRounds {
		if pending == nil {
			other, err := pgx.ConnectConfig(ctx, config)
			if err != nil {
				return fmt.Errorf("open a second connection to check the pooler's mode: %w", err)
			}
			pending = make(chan probe, 1)
			go func(result chan<- probe) {
				pid, err := backendPID(ctx, other)
				_ = other.Close(ctx) // the socket is closed either way
				result <- probe{pid, err}
			}(pending)
		}
		// A full pool in session mode keeps the second client waiting while it serves conn. In the
		// other modes both wait in one queue, so conn cannot keep overtaking the second client.
		select {
		case p := <-pending:
			pending = nil
			if p.err != nil {
				return fmt.Errorf("check the pooler's mode: %w", p.err)
			}
			if p.pid == own {
				return errSharedBackend
			}
		case <-time.After(probeWait / probeRounds):
		}
		for range 2 { // twice, or a round-robin pool of two would look like two sessions
			if pid, err := backendPID(ctx, conn); err != nil {
				return err
			} else if pid != own {
				return errSharedBackend
			}
		}
	}
	return requireNotification(ctx, conn, config, heard)
}

// requireNotification checks that conn receives a NOTIFY while it is idle, which it does only if it
// keeps its backend. This detects an idle pooler that no probe reached, as when several share an
// address: the notification travels through PostgreSQL from any of them. The channel is used once,
// so a leaked LISTEN receives nothing.
func requireNotification(ctx context.Context, conn *pgx.Conn, config *pgx.ConnConfig, heard func() string) error {
	other, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return fmt.Errorf("open a second connection to check the pooler's mode: %w", err)
	}
	defer other.Close(ctx)
	name := "admit_probe_" + rand.Text()
	run := func(ctx context.Context, c *pgx.Conn, verb string) error {
		return c.PgConn().Exec(ctx, verb+" "+pgx.Identifier{name}.Sanitize()).Close()
	}
	if err := run(ctx, conn, "LISTEN"); err != nil {
		return err
	}
	send, cancel := context.WithTimeout(ctx, notifyWait)
	defer cancel()
	unsent := run(send, other, "NOTIFY")
	if unsent == nil {
		idle, cancel := context.WithTimeout(ctx, probeWait)
		defer cancel()
		_ = conn.PgConn().WaitForNotification(idle) // a broken connection fails below
	}
	// The round trip delivers a notification that was only slow, which UNLISTEN would discard.
	_, err = backendPID(ctx, conn)
	err = errors.Join(err, run(ctx, conn, "UNLISTEN"))
	switch {
	case err != nil:
		return err
	case unsent == nil && heard() != name:
		return errSharedBackend
	case unsent != nil && send.Err() == nil: // a timeout means a full pool
		return fmt.Errorf("check the pooler's mode: %w", unsent)
	}
	return nil
}

// backendPID uses the simple protocol, which leaves no prepared statement behind.
func backendPID(ctx context.Context, conn *pgx.Conn) (uint32, error) {
	results, err := conn.PgConn().Exec(ctx, "SELECT pg_backend_pid()").ReadAll()
	if err != nil {
		return 0, err
	}
	pid, err := strconv.ParseUint(string(results[0].Rows[0][0]), 10, 32)
	return uint32(pid), err
}
