CREATE TABLE IF NOT EXISTS {table} (
    id            bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    created_at    timestamptz NOT NULL DEFAULT now(),
    pool          varchar(256) NOT NULL,
    tenant        varchar(256),
    key           varchar(512),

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

-- More columns of an entry. The relay also reads a table that was created without them.
ALTER TABLE {table}
    ADD COLUMN IF NOT EXISTS lock_key varchar(256),
    ADD COLUMN IF NOT EXISTS keys     jsonb CHECK (octet_length(keys::text) <= 4096),
    ADD COLUMN IF NOT EXISTS ordered  boolean,
    ADD COLUMN IF NOT EXISTS max_hold interval,
    ADD COLUMN IF NOT EXISTS catch_up varchar(256);

-- An older table has shorter keys. Widening the column does not rewrite the table.
ALTER TABLE {table} ALTER key TYPE varchar(512);

-- A batch lives for milliseconds, so compressing it is wasted work.
ALTER TABLE {table} ALTER batch_rows SET STORAGE EXTERNAL, ALTER batch_request SET STORAGE EXTERNAL;

CREATE INDEX IF NOT EXISTS {new} ON {table} (id)
    WHERE error IS NULL AND retry_at IS NULL AND batch_rows IS NULL;
CREATE INDEX IF NOT EXISTS {retry} ON {table} (retry_at, id)
    WHERE error IS NULL AND retry_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS {retry_key} ON {table} (key, tenant, pool, id)
    WHERE error IS NULL AND retry_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS {retry_lock} ON {table} (lock_key, tenant, pool, id)
    WHERE error IS NULL AND retry_at IS NOT NULL AND ordered;
CREATE INDEX IF NOT EXISTS {error_lock} ON {table} (lock_key)
    WHERE error IS NOT NULL AND ordered;
CREATE INDEX IF NOT EXISTS {batch} ON {table} (id)
    WHERE batch_rows IS NOT NULL;

CREATE OR REPLACE FUNCTION {notify}() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_notify('{channel}', TG_TABLE_NAME);
    RETURN NULL;
END
$$;

CREATE OR REPLACE TRIGGER notify_relay AFTER INSERT OR UPDATE OF error ON {table}
    FOR EACH STATEMENT EXECUTE FUNCTION {notify}();
