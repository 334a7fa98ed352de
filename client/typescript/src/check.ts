// Run-time validation, because protobuf silently drops unknown fields and coerces wrong types.
import { inspect, types } from 'node:util';

export interface Rule {
  expected: string;
  test(value: unknown): boolean;
  required?: boolean;
}
export type Rules<T> = Record<keyof T, Rule>;

/** The longest delay that a release can name. */
export const MAX_DELAY_MS = 366 * 86_400_000;

const rule = (expected: string, test: Rule['test']): Rule => ({ expected, test });
const within = (max: number) => (v: unknown) => typeof v === 'number' && v >= 0 && v <= max;
export const required = (optional: Rule): Rule => ({ ...optional, required: true });
export const either = (a: Rule, b: Rule) => rule(`${a.expected} or ${b.expected}`, (v) => a.test(v) || b.test(v));

const isObject = (v: unknown): v is object => Object.prototype.toString.call(v) === '[object Object]';
const isCost = (v: unknown) => Number.isInteger(v) && within(2 ** 53)(v);
const byName = (values: string, test: Rule['test']) => rule(
  `an object of at most 32 names (1 to 64 of A-Z a-z 0-9 . _ -) with ${values}`,
  (v) => isObject(v) && Object.keys(v).length <= 32 && Object.entries(v).every(([name, value]) => /^[\w.-]{1,64}$/.test(name) && test(value)),
);

export const is = {
  string: rule('a string', (v) => typeof v === 'string'),
  strings: rule('an array of strings', (v) => Array.isArray(v) && v.every((s) => typeof s === 'string')),
  boolean: rule('a boolean', (v) => typeof v === 'boolean'),
  function: rule('a function', (v) => typeof v === 'function'),
  // A generator returns before its body runs, so the work would be reported as done.
  work: rule('a function that is not a generator', (v) => typeof v === 'function' && !types.isGeneratorFunction(v)),
  object: rule('an object', isObject),
  cost: rule('a non-negative integer', isCost),
  costs: byName('non-negative integers', isCost),
  keys: byName('strings', (v) => typeof v === 'string'),
  count: rule('an integer from 1 to 1000000', (v) => Number.isInteger(v) && v !== 0 && within(1e6)(v)),
  positive: rule('an integer, 1 or more', (v) => v !== 0 && isCost(v)),
  ms: rule('a finite, non-negative number of milliseconds', within(2 ** 53)),
  timeout: rule('0 to 2147483647 milliseconds', within(2 ** 31 - 1)),
  delay: rule(`0 to ${MAX_DELAY_MS} milliseconds (366 days)`, within(MAX_DELAY_MS)),
  wait: rule('a non-negative number of milliseconds', within(Infinity)),
  date: rule('a valid Date', (v) => types.isDate(v) && !Number.isNaN(v.getTime())),
  nextRun: rule('a Date from 1970 to 9999', (v) => types.isDate(v) && within(Date.UTC(10_000, 0) - 1)(v.getTime())),
  signal: rule('an AbortSignal', (v) => v instanceof AbortSignal),
};

export function check(name: string, value: unknown, { expected, test }: Rule): void {
  if (test(value)) return;
  const secret = name === 'token' || (isObject(value) && 'token' in value); // such as options in the place of an address
  throw new TypeError(`${name} must be ${expected}, got ${secret ? typeof value : inspect(value)}`);
}

export function checkOptions<T extends object>(options: T, rules: Rules<T>): void {
  check('options', options, is.object);
  for (const name in options) {
    if (!Object.hasOwn(rules, name)) {
      throw new TypeError(`unknown option "${name}"; use one of ${Object.keys(rules).join(', ')}`);
    }
  }
  for (const name in rules) {
    const value = options[name as keyof T];
    if (value !== undefined || rules[name].required) check(name, value, rules[name]);
  }
}
