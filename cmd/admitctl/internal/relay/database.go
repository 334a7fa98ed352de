package relay

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// applicationName is a relay's name in pg_stat_activity unless the user chooses one.
const applicationName = "admit-outbox"

// Database says how to reach PostgreSQL.
type Database struct{ config *pgx.ConnConfig }

// ParseDatabase reads a PostgreSQL URL, which must name its host. Errors never quote the
// URL, because it may hold a password.
func ParseDatabase(text string) (Database, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	if scheme != "postgres" && scheme != "postgresql" {
		return Database{}, errors.New("is not a PostgreSQL URL; use postgres://USER@HOST:PORT/DATABASE")
	}
	// If the password has an unescaped / ? # or @, part of it would be read as a host or a database
	// name, which connection errors print.
	if at := strings.LastIndex(rest, "@"); at >= 0 && strings.ContainsAny(rest[:at], "/?#@") {
		return Database{}, errors.New("has an ambiguous @; percent-encode / ? # and @ in the user, password and parameters")
	}
	if !namesHost(rest[strings.LastIndex(rest, "@")+1:]) {
		return Database{}, errors.New("has no host; use postgres://USER@HOST:PORT/DATABASE, or ?host=DIRECTORY for a Unix socket")
	}
	config, err := pgx.ParseConfig(text)
	if err != nil {
		return Database{}, errors.New("is not valid; check its port, percent-encoding, parameters and certificate files, and the PG* environment variables")
	}
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = applicationName
	}
	if config.ValidateConnect == nil { // of several hosts, skip the standbys
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	return Database{config}, nil
}

// namesHost reports whether the part of a URL after the user names every host explicitly, so that
// no default host is used.
func namesHost(rest string) bool {
	hosts, query, _ := strings.Cut(rest, "?")
	hosts, _, _ = strings.Cut(hosts, "/")
	if params, _ := url.ParseQuery(query); params.Has("host") {
		hosts = strings.Join(params["host"], ",")
	}
	return !slices.ContainsFunc(strings.Split(hosts, ","), func(h string) bool { return h == "" || h[0] == ':' })
}
