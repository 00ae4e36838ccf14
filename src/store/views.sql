-- views.sql - the views of broker.db, for people who query it.  The broker recreates them when it
-- upgrades a file, or finds that the file's views differ.
--
-- Braces around two expressions stand for text_or_blob.sql, with these as its arguments.

-- The headers that store_trail.h describes.  This view serves only the other views.
DROP VIEW IF EXISTS packed_trails;
CREATE VIEW packed_trails AS
SELECT lsn, printf(replace('once: %s|meta-bridge-id: %s-%d|' ||
                           'meta-bridge-time: 20%s-%s-%sT%s:%s:%s.%sZ|meta-bridge-via: %s,%s%s',
                           '|', char(10)),
                   once, substr(x, 1, 16), substr(x, 17, 9), substr(x, 26, 2), substr(x, 28, 2),
                   substr(x, 30, 2), substr(x, 32, 2), substr(x, 34, 2), substr(x, 36, 2),
                   substr(x, 38, 3), substr(x, 41, 8), substr(x, 49, 16), rest) AS headers
FROM (SELECT lsn, lower(hex(substr(headers, 2, 16))) AS once,
             lower(hex(substr(headers, 18, 32))) AS x,
             rtrim(CAST(substr(headers, 50) AS TEXT), char(10)) AS rest
      FROM messages WHERE substr(headers, 1, 1) = x'01');

DROP VIEW IF EXISTS log;
CREATE VIEW log AS
SELECT m.lsn                                                               AS lsn,
       t.name                                                              AS topic,
       s.origin                                                            AS origin,
       CASE WHEN m.flags & 4 = 0 THEN printf('%016x-%d', m.stream, m.seq)
            ELSE printf('%016x-%d..%d', m.stream,
                        (SELECT max(b.first) FROM batches b
                         WHERE b.stream = m.stream AND b.first <= m.seq), m.seq)
       END                                                                 AS id,
       m.lamport                                                           AS lamport,
       strftime('%Y-%m-%dT%H:%M:%fZ', m.wall_ms / 1000.0, 'unixepoch')     AS time,
       CASE WHEN m.flags & 4 THEN 'gap'
            WHEN m.flags & 33 = 33 THEN 'deleted'
            WHEN m.flags & 17 = 17 THEN 'expired'
            WHEN m.flags & 1 THEN 'removed'
            WHEN m.flags & 2 THEN 'late'
            ELSE 'message' END                                             AS kind,
       CASE WHEN m.flags & 1 THEN NULL
            WHEN substr(m.headers, 1, 1) = x'01'
            THEN (SELECT headers FROM packed_trails WHERE lsn = m.lsn)
            ELSE {CAST(rtrim(m.headers, char(10)) AS BLOB); m.flags & 128}
       END                                                                 AS headers,
       {m.body; m.flags & 128}                                             AS body
FROM messages m
LEFT JOIN topics t ON t.id = m.topic
LEFT JOIN streams s ON s.stream = m.stream
WHERE t.name IS NOT '$hearsay/records'
ORDER BY m.lsn;

DROP VIEW IF EXISTS latest;
CREATE VIEW latest AS
WITH candidate(topic, lsn, lamport, stream, seq) AS (
    SELECT id, lsn, lamport, stream, seq FROM topics WHERE seq > 0
    UNION ALL
    SELECT topic, lsn, lamport, stream, seq FROM messages
    WHERE lsn > (SELECT value FROM meta WHERE name = 'topics_lsn') AND topic IS NOT NULL
    UNION ALL
    SELECT topic, 0, lamport, stream, seq FROM kept
), ranked AS (
    SELECT *, row_number() OVER (PARTITION BY topic
                                 ORDER BY lamport DESC, stream DESC, seq DESC, lsn DESC) AS place
    FROM candidate
)
SELECT t.name AS topic,
       coalesce(nullif(s.origin, ''), k.origin) AS origin,
       printf('%016x-%d', r.stream, r.seq) AS id,
       r.lamport AS lamport,
       strftime('%Y-%m-%dT%H:%M:%fZ', coalesce(m.wall_ms, k.wall_ms) / 1000.0, 'unixepoch') AS time,
       {CAST(rtrim(coalesce((SELECT headers FROM packed_trails WHERE lsn = m.lsn), m.headers, k.headers), char(10)) AS BLOB); coalesce(m.flags, k.flags) & 128} AS headers,
       {CASE WHEN m.lsn IS NULL THEN k.body ELSE m.body END; coalesce(m.flags, k.flags) & 128} AS body
FROM ranked r
JOIN topics t ON t.id = r.topic
LEFT JOIN messages m ON m.lsn = r.lsn
LEFT JOIN kept k ON k.topic = r.topic AND k.stream = r.stream AND k.seq = r.seq
LEFT JOIN streams s ON s.stream = r.stream
WHERE r.place = 1 AND coalesce(m.flags, k.flags, 0) & 8 = 0
  AND t.name NOT IN ('$hearsay/records', '$hearsay/points')
ORDER BY t.name;

DROP VIEW IF EXISTS retained;
CREATE VIEW retained AS
SELECT name                                                           AS topic,
       origin                                                         AS origin,
       printf('%016x-%d', stream, seq)                                AS id,
       lamport                                                        AS lamport,
       strftime('%Y-%m-%dT%H:%M:%fZ', wall_ms / 1000.0, 'unixepoch')  AS time,
       {CAST(rtrim(headers, char(10)) AS BLOB); 0}                    AS headers,
       {standing.body; 0}                                             AS body
FROM standing WHERE length(body) > 0 ORDER BY name;

-- A shared hook has secrets, which must not end up in a report or a dashboard.
DROP VIEW IF EXISTS records;
CREATE VIEW records AS
SELECT key                                                            AS key,
       origin                                                         AS origin,
       printf('%016x-%d', stream, seq)                                AS id,
       lamport                                                        AS lamport,
       strftime('%Y-%m-%dT%H:%M:%fZ', wall_ms / 1000.0, 'unixepoch')  AS time,
       CASE WHEN CAST(key AS TEXT) GLOB 'section/shared/*' AND CAST(body AS TEXT) LIKE '[hook %'
            THEN '(hidden)'
            ELSE {promises.body; 0} END                               AS body
FROM promises WHERE length(body) > 0 ORDER BY key;

-- The table streams, with heads that are up to date: see store_lagging_heads.h.
DROP VIEW IF EXISTS heads;
CREATE VIEW heads AS
SELECT s.stream, s.origin,
       ifnull(b.last, s.head)                                   AS head,
       ifnull(b.chain, s.head_chain)                            AS head_chain,
       ifnull(b.lamport_first + b.last - b.first, s.head_stamp) AS head_stamp,
       ifnull(b.lsn + b.last - b.first, s.head_lsn)             AS head_lsn,
       ifnull(b.received_ms, s.head_ms)                         AS head_ms,
       s.floor, s.floor_chain, s.floor_stamp, s.floor_deps, s.flags, s.waived,
       s.head_lsn                                               AS written_lsn
FROM streams s
LEFT JOIN batches b ON b.stream = s.stream
 AND b.first = CASE WHEN s.head_lsn > (SELECT value FROM meta WHERE name = 'topics_lsn') THEN
     (SELECT max(first) FROM batches WHERE stream = s.stream AND first > s.head) END
 AND b.last >= b.first AND b.lsn > s.head_lsn;

DROP VIEW IF EXISTS lag;
CREATE VIEW lag AS
SELECT p.addr                            AS peer,
       s.origin                          AS origin,
       printf('%016x', s.stream)         AS stream,
       s.head                            AS head,
       coalesce(v.seq, 0)                AS has,
       max(0, s.head - coalesce(v.seq, 0)) AS behind
FROM peers p
JOIN heads s ON s.head > 0 AND s.flags & 2 = 0
LEFT JOIN vectors v ON v.addr = p.addr AND v.stream = s.stream
WHERE p.flags & 1 = 0 AND EXISTS (SELECT 1 FROM vectors w WHERE w.addr = p.addr)
ORDER BY p.addr, s.stream;
