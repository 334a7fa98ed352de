import { readFileSync } from 'node:fs';
import { type ChannelCredentials, credentials, Metadata } from '@grpc/grpc-js';

export interface SecurityOptions {
  /** CA certificate file; enables TLS. Default: ADMIT_CA_CERT. */
  caCert?: string;
  /** Client certificate file for mutual TLS. Default: ADMIT_CERT. */
  cert?: string;
  /** Private key file for `cert`. Default: ADMIT_CERT_KEY. */
  certKey?: string;
  /** Bearer token. Default: the contents of `tokenFile`, then ADMIT_TOKEN. */
  token?: string;
  /** Bearer token file. Default: ADMIT_TOKEN_FILE. */
  tokenFile?: string;
}

export interface Credentials {
  channel: ChannelCredentials;
  metadata: Metadata;
}

export function loadCredentials({
  caCert = process.env.ADMIT_CA_CERT,
  cert = process.env.ADMIT_CERT,
  certKey = process.env.ADMIT_CERT_KEY,
  tokenFile = process.env.ADMIT_TOKEN_FILE,
  token = tokenFile ? readFileSync(tokenFile, 'utf8').trim() : process.env.ADMIT_TOKEN,
}: SecurityOptions): Credentials {
  if (!cert !== !certKey) throw new TypeError('cert and certKey must be set together');
  if (!caCert && (cert || token)) throw new TypeError('a token or cert needs caCert: without it nothing is encrypted');
  const metadata = new Metadata();
  if (token) {
    if (/[^!-~]/.test(token)) throw new TypeError('the token must be printable ASCII without spaces');
    metadata.set('authorization', `Bearer ${token}`);
  }
  const read = (file?: string) => (file ? readFileSync(file) : null);
  const channel = caCert ? credentials.createSsl(read(caCert), read(certKey), read(cert)) : credentials.createInsecure();
  return { channel, metadata };
}
