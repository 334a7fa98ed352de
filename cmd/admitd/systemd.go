package main

import (
	"log/slog"

	"github.com/coreos/go-systemd/v22/daemon"
)

// notifyStarted lets `systemctl start` succeed.
func notifyStarted(log *slog.Logger) { notifySystemd(daemon.SdNotifyReady, log) }

// notifySystemd does nothing outside a unit of Type=notify. NOTIFY_SOCKET stays set: admitd's only child
// process is the proxy that replaces it, which needs the socket for its own restart.
func notifySystemd(state string, log *slog.Logger) {
	_, err := daemon.SdNotify(false, state)
	if err != nil {
		log.Warn("could not notify systemd", "error", err)
	}
}
