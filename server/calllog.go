package server

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
)

var logOptions = []logging.Option{
	logging.WithLogOnEvents(logging.FinishCall),
	logging.WithTimestampFormat(""), // its timestamps are dropped, so skip formatting them
	logging.WithLevels(logLevel),
	logging.WithDurationField(func(d time.Duration) logging.Fields { return logging.Fields{"duration", d} }),
}

// logKeys maps the middleware's fields to admit's log keys. Other fields are dropped.
var logKeys = map[string]string{
	"grpc.service": "grpc_service",
	"grpc.method":  "grpc_method",
	"grpc.code":    "grpc_code",
	"grpc.error":   "error",
	"duration":     "duration",
	"trace_id":     "trace_id",
}

// logCalls is the logging middleware for unary calls. Building a call's fields takes about
// 15% of a busy node's CPU, and a success is logged only at debug level, so at other
// levels the middleware sees only failures. traced makes room in the context for the field that traceCalls adds.
func logCalls(log *slog.Logger, traced bool) grpc.UnaryServerInterceptor {
	logged := logging.UnaryServerInterceptor(callLogger{log}, logOptions...)
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		if traced {
			ctx = logging.InjectFields(ctx, nil)
		}
		began := time.Now()
		resp, err := handler(ctx, req)
		if err == nil && !log.Enabled(ctx, slog.LevelDebug) {
			return resp, nil
		}
		ctx = logging.InjectLogField(ctx, "duration", time.Since(began))
		return logged(ctx, req, info, func(context.Context, any) (any, error) { return resp, err })
	}
}

// callLogger adapts slog to the logging middleware.
type callLogger struct{ log *slog.Logger }

// Log implements logging.Logger.
func (l callLogger) Log(ctx context.Context, level logging.Level, msg string, fields ...any) {
	if !l.log.Enabled(ctx, slog.Level(level)) {
		return
	}
	var line []slog.Attr
	for i := logging.Fields(fields).Iterator(); i.Next(); {
		if field, value := i.At(); logKeys[field] != "" {
			line = append(line, slog.Any(logKeys[field], value))
		}
	}
	if p, ok := peer.FromContext(ctx); ok {
		line = append(line, slog.String("peer_address", p.Addr.String()))
	}
	if deadline, ok := ctx.Deadline(); ok {
		line = append(line, slog.Time("deadline", deadline))
	}
	l.log.LogAttrs(ctx, slog.Level(level), msg, line...)
}

// sessionCall logs a call inside a session, which no interceptor sees, and returns its code.
func (l callLogger) sessionCall(ctx context.Context, method string, began time.Time, err error) string {
	code, level := ending(err)
	if l.log.Enabled(ctx, slog.Level(level)) {
		service, name, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
		fields := logging.Fields{"grpc.service", service, "grpc.method", name, "grpc.code", code, "duration", time.Since(began)}
		if err != nil {
			fields = append(fields, "grpc.error", err.Error())
		}
		l.Log(ctx, level, "finished call", append(fields, traceFields(ctx)...)...)
	}
	return code
}

func traceFields(ctx context.Context) logging.Fields {
	if span := trace.SpanContextFromContext(ctx); span.IsSampled() {
		return logging.Fields{"trace_id", span.TraceID().String()}
	}
	return nil
}
