import { status, type StatusObject } from '@grpc/grpc-js';
import { parse } from 'protobufjs';
import { toMs } from './codec';
import { RpcError } from './errors';
import type { Any, CallStatus } from './generated';

// The parts of google.rpc that the SDK reads.
const { root } = parse(`
  syntax = "proto3";
  message Status { repeated Detail details = 3; }
  message Detail { string type_url = 1; bytes value = 2; }
  message ErrorInfo { string reason = 1; map<string, string> metadata = 3; }
  message BadRequest { repeated Violation violations = 1; }
  message Violation { string field = 1; }
  message RetryInfo { Delay delay = 1; }
  message Delay { int64 seconds = 1; int32 nanos = 2; }
`, { keepCase: true });

function decode(name: string, bytes: Uint8Array) {
  const type = root.lookupType(name);
  return type.toObject(type.decode(bytes), { defaults: true });
}

function newError(code: number, message: string, details: () => Any[]): RpcError {
  const error = new RpcError(status[code] as RpcError['code'], message);
  try {
    for (const { type_url: url, value } of details()) {
      if (url.endsWith('/google.rpc.ErrorInfo')) Object.assign(error, decode('ErrorInfo', value));
      if (url.endsWith('/google.rpc.BadRequest')) error.invalidFields = decode('BadRequest', value).violations.map(({ field }: { field: string }) => field);
      if (url.endsWith('/google.rpc.RetryInfo')) error.retryAfterMs = toMs(decode('RetryInfo', value).delay);
    }
  } catch {
    // Malformed details must not hide the status itself.
  }
  return error;
}

export function toRpcError({ code, details, metadata }: StatusObject): RpcError {
  const [bytes] = metadata.get('grpc-status-details-bin');
  return newError(code, details, () => (bytes ? decode('Status', bytes as Buffer).details : []));
}

/** Returns the error that the unary call would throw. */
export const fromCallStatus = ({ code, message, details }: CallStatus): RpcError => newError(code, message, () => details);
