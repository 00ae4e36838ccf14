-- statistics.sql - the rows of statistics.db (statistics/statistics.h).  A backup has them beside
-- those of the log, so each name begins with "statistics".  Times are milliseconds since 1970.

CREATE TABLE statistics_state (name TEXT PRIMARY KEY, value) WITHOUT ROWID;

CREATE TABLE statistics_series (
    id         INTEGER PRIMARY KEY,
    topic      TEXT    NOT NULL,
    field      TEXT,             -- NULL: the rows of this series count the topic's messages
    first_day  INTEGER NOT NULL, -- no row lies outside these days since 1970
    last_day   INTEGER NOT NULL,
    is_partial INTEGER NOT NULL  -- with field NULL: a limit has kept out some fields of the topic
);
CREATE UNIQUE INDEX statistics_names ON statistics_series(topic, field);

-- A row for each 5 minutes.  New rows lie at the end, so a commit writes few pages.
CREATE TABLE statistics_steps (
    step     INTEGER NOT NULL, -- counted from 1970
    series   INTEGER NOT NULL,
    count    INTEGER NOT NULL,
    min      REAL    NOT NULL,
    max      REAL    NOT NULL,
    sum      REAL    NOT NULL,
    last     REAL    NOT NULL,
    last_age INTEGER NOT NULL, -- from the last reading to the row's last millisecond
    PRIMARY KEY (step, series)
) WITHOUT ROWID;

-- A row for each hour that has ended.  A day of one series lies in about one page.
CREATE TABLE statistics_hours (
    day      INTEGER NOT NULL,
    series   INTEGER NOT NULL,
    hour     INTEGER NOT NULL, -- from 0 to 23, in UTC
    count    INTEGER NOT NULL,
    min      REAL    NOT NULL,
    max      REAL    NOT NULL,
    sum      REAL    NOT NULL,
    last     REAL    NOT NULL,
    last_age INTEGER NOT NULL,
    PRIMARY KEY (day, series, hour)
) WITHOUT ROWID;

-- The rows that have to be dropped, and derived again.  `topic` is the id of the topic's series with
-- the field NULL.
CREATE TABLE statistics_stale (
    topic    INTEGER NOT NULL,
    from_ms  INTEGER NOT NULL,
    until_ms INTEGER NOT NULL,
    is_pause INTEGER NOT NULL -- the rules leave the topic out, and the rows stay until that ends
);

-- The deletions that have reached the rows, or the table above.  A negative id is the complement of
-- one that may have left the log (statistics/applied.c).
CREATE TABLE statistics_deletions (id INTEGER PRIMARY KEY);

-- The keys begin with the time, so the view lists the times first.  A query for one series then
-- reads only its rows.
CREATE VIEW statistics_keys AS
WITH RECURSIVE
    steps(key) AS (
        SELECT min(step) FROM statistics_steps
        UNION ALL SELECT (SELECT min(step) FROM statistics_steps WHERE step > key)
        FROM steps WHERE key IS NOT NULL),
    days(key) AS (
        SELECT min(day) FROM statistics_hours
        UNION ALL SELECT (SELECT min(day) FROM statistics_hours WHERE day > key)
        FROM days WHERE key IS NOT NULL)
SELECT 300 AS seconds, key FROM steps UNION ALL SELECT 3600, key FROM days;

CREATE VIEW statistics AS
SELECT s.topic, s.field, 300 AS seconds,
       strftime('%Y-%m-%dT%H:%M:%SZ', r.step * 300, 'unixepoch') AS time, r.step * 300000 AS time_ms,
       r.min, r.sum / r.count AS mean, r.max, r.last, r.count, r.sum
FROM statistics_series s
CROSS JOIN (SELECT key FROM statistics_keys WHERE seconds = 300 LIMIT -1) k
CROSS JOIN statistics_steps r ON r.step = k.key AND r.series = s.id
WHERE s.field IS NOT NULL
UNION ALL
SELECT s.topic, s.field, 3600,
       strftime('%Y-%m-%dT%H:%M:%SZ', (r.day * 24 + r.hour) * 3600, 'unixepoch'),
       (r.day * 24 + r.hour) * 3600000, r.min, r.sum / r.count, r.max, r.last, r.count, r.sum
FROM statistics_series s
CROSS JOIN (SELECT key FROM statistics_keys WHERE seconds = 3600 LIMIT -1) k
CROSS JOIN statistics_hours r ON r.day = k.key AND r.series = s.id
WHERE s.field IS NOT NULL;
