// Maps protobuf messages to plain objects: a Duration `x` is the number `xMs`, a Timestamp
// is a Date, an int64 is a number, and an enum is its name without the prefix.
import { Enum, type Field, type INamespace, Root, Type } from 'protobufjs';
import { type Methods, paths, schema } from './generated';

type Fields = Record<string, unknown>;
interface Converter {
  toWire(value: unknown): unknown;
  fromWire(value: unknown): unknown;
}

const root = new Root();
for (const [namespace, types] of schema) root.define(namespace, types as INamespace['nested']);
root.resolveAll();

function splitMs(ms: number) {
  const seconds = Math.floor(ms / 1000);
  return { seconds, nanos: Math.floor((ms - seconds * 1000) * 1e6) };
}

export const toMs = (time: Fields) => Number(time.seconds) * 1000 + Number(time.nanos) / 1e6;
const identity = (value: unknown) => value;
const toNumbers = (map: Fields) => Object.fromEntries(Object.entries(map).map(([name, value]) => [name, Number(value)]));

function valueConverter({ resolvedType: type, long, map }: Field): Converter {
  if (type instanceof Enum) {
    const prefix = type.valuesById[0].replace('UNSPECIFIED', '');
    return {
      toWire: (name: string) => type.values[prefix + name],
      fromWire: (id: number) => type.valuesById[id]?.slice(prefix.length) ?? 'UNSPECIFIED',
    };
  }
  if (type?.name === 'Duration') return { toWire: splitMs, fromWire: toMs };
  if (type?.name === 'Timestamp') {
    return { toWire: (date: Date) => splitMs(date.getTime()), fromWire: (time: Fields) => new Date(toMs(time)) };
  }
  if (type) return messageConverter(type);
  return { toWire: identity, fromWire: long ? (map ? toNumbers : Number) : identity };
}

function messageConverter(type: Type) {
  const fields = type.fieldsArray.map((field) => ({
    field,
    name: field.resolvedType?.name === 'Duration' ? `${field.name}Ms` : field.name,
    ...valueConverter(field),
  }));
  return {
    toWire(plain: Fields) {
      const message: Fields = {};
      for (const { field, name, toWire } of fields) {
        const value = plain[name];
        if (value !== undefined) message[field.name] = Array.isArray(value) ? value.map(toWire) : toWire(value);
      }
      return message;
    },
    fromWire(message: Fields) {
      const plain: Fields = {};
      for (const { field, name, fromWire } of fields) {
        const value = message[field.name];
        if (value === null || (field.partOf && !Object.hasOwn(message, field.name))) continue;
        plain[name] = Array.isArray(value) ? value.map(fromWire) : fromWire(value);
      }
      return plain;
    },
  };
}

function stub(method: string, path: string) {
  const request = root.lookupType(`admit.v1.${method}Request`);
  const response = root.lookupType(`admit.v1.${method}Response`);
  const { toWire } = messageConverter(request);
  const { fromWire } = messageConverter(response);
  return {
    path,
    encode: (plain: object) => request.encode(toWire(plain as Fields)).finish() as Buffer,
    decode: (bytes: Buffer): unknown => fromWire(response.decode(bytes) as unknown as Fields),
  };
}

export type Stub = ReturnType<typeof stub>;
export const stubs = Object.fromEntries(
  Object.entries(paths).map(([method, path]) => [method, stub(method, path)]),
) as Record<keyof Methods, Stub>;
