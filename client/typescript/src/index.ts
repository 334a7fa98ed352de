export type { PermitOptions, TakeOptions } from './acquire';
export { Client, type ClientOptions } from './client';
export {
  AdmitError, Dead, Drained, EventsExpired, LeaseLost, NothingFound, NotStarted, PublishError, RpcError, ScheduleError, ShedError, Snooze,
  Throttled,
} from './errors';
export type { AdmitEvent, EventsOptions, EventSpec } from './events';
export type { Refusal } from './gate/explain';
export { EXEMPT } from './gate/options';
export type { BucketLimit, Group, Limit, PublishResult, Reason, ScheduleResult, Shedding, UsageRow } from './generated';
export type { CancelResult, Job, JobId } from './job';
export type { CancelJobsOptions, GroupId, JobFilter, ListedJob, ListJobsOptions } from './job-sets';
export { failClaim } from './claim';
export type { Grant, Permit } from './lease';
export type { DeleteTenantOptions, TenantData } from './delete-tenant';
export type { BillingPeriod, BucketQuota, BucketSettings, Quota, QuotaOptions } from './quota';
export type { TenantId } from './tenant';
export type { Entry } from './schedule';
export { money, type UsageOptions } from './usage';
export type { BatchOptions, HandlerOptions, WorkOptions } from './work-options';
export type { Claim } from './claim';
export type { Claimed, ClaimOptions } from './claim-once';
