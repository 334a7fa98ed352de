import { type ServiceError, status } from '@grpc/grpc-js';
import { parse } from 'protobufjs';
import { toMs } from './codec';
import { RpcError } from './errors';

// The parts of google.rpc that the SDK reads.
const { root } = parse(`
  syntax = "proto3";
  message Status { repeated Detail details = 3; }
  message Detail { string url = 1; bytes value = 2; }
  message ErrorInfo { string reason = 1; map<string, string> metadata = 3; }
  message RetryInfo { Delay delay = 1; }
  message Delay { int64 seconds = 1; int32 nanos = 2; }
`);

function decode(name: string, bytes: Buffer) {
  const type = root.lookupType(name);
  return type.toObject(type.decode(bytes), { defaults: true });
}

export function toRpcError(cause: ServiceError): RpcError {
  const error = new RpcError(status[cause.code] as RpcError['code'], cause.details);
  const [bytes] = cause.metadata.get('grpc-status-details-bin');
  try {
    for (const { url, value } of bytes ? decode('Status', bytes as Buffer).details : []) {
      if (url.endsWith('/google.rpc.ErrorInfo')) Object.assign(error, decode('ErrorInfo', value));
      if (url.endsWith('/google.rpc.RetryInfo')) error.retryAfterMs = toMs(decode('RetryInfo', value).delay);
    }
  } catch {
    // Malformed details must not hide the status itself.
  }
  return error;
}
