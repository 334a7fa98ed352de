export type { PermitOptions, TakeOptions } from './acquire';
export { Client, type ClientOptions } from './client';
export { AdmitError, Dead, Drained, LeaseLost, NothingFound, NotStarted, RpcError, ScheduleError, ShedError, Throttled } from './errors';
export type { BucketLimit, Limit, Reason, ScheduleResult, Shedding } from './generated';
export type { Grant, Permit } from './lease';
export type { Entry } from './schedule';
export type { Claim, WorkOptions } from './worker';
