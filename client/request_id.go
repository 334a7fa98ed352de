package client

import "github.com/google/uuid"

// NewRequestID returns a random, time-ordered request ID (UUID version 7, RFC 9562).
// Time ordering keeps recent IDs close together in the cluster's index.
func NewRequestID() string { return uuid.Must(uuid.NewV7()).String() }
