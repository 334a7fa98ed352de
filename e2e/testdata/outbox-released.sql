-- The output of `admitctl outbox schema` at f6632de. Never edit it.
CREATE TABLE IF NOT EXISTS "admit_outbox" (
    id            bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    created_at    timestamptz NOT NULL DEFAULT now(),
    pool          varchar(256) NOT NULL,
    tenant        varchar(256),
    key           varchar(256),

    -- An entry to schedule.
    category      varchar(256),
    route         varchar(256),
    group_name    varchar(256),
    due_at        timestamptz,
    due_in        interval,
    max_attempts  integer,
    every         interval,
    cadence       varchar(256),
    dedupe        boolean,
    rerun         boolean,
    cost          bigint,
    costs         jsonb CHECK (octet_length(costs::text) <= 4096),
    deadline_at   timestamptz,
    deadline_in   interval,

    -- An event to publish, if event_type is set.
    event_type    varchar(256),
    event_id      varchar(256) NOT NULL DEFAULT gen_random_uuid()::text,

    -- Written by the relay.
    error         text,
    retry_at      timestamptz,
    retries       integer NOT NULL DEFAULT 0,
    batch_rows    bigint[],
    batch_request bytea
);

-- A batch lives for milliseconds, so compressing it is wasted work.
ALTER TABLE "admit_outbox" ALTER batch_rows SET STORAGE EXTERNAL, ALTER batch_request SET STORAGE EXTERNAL;

CREATE INDEX IF NOT EXISTS "admit_outbox_new" ON "admit_outbox" (id)
    WHERE error IS NULL AND retry_at IS NULL AND batch_rows IS NULL;
CREATE INDEX IF NOT EXISTS "admit_outbox_retry" ON "admit_outbox" (retry_at, id)
    WHERE error IS NULL AND retry_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS "admit_outbox_retry_key" ON "admit_outbox" (key, tenant, pool, id)
    WHERE error IS NULL AND retry_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS "admit_outbox_batch" ON "admit_outbox" (id)
    WHERE batch_rows IS NOT NULL;

CREATE OR REPLACE FUNCTION "admit_outbox_notify"() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_notify('admit_outbox', TG_TABLE_NAME);
    RETURN NULL;
END
$$;

CREATE OR REPLACE TRIGGER notify_relay AFTER INSERT OR UPDATE OF error ON "admit_outbox"
    FOR EACH STATEMENT EXECUTE FUNCTION "admit_outbox_notify"();
