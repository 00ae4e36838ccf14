-- text_or_blob.sql - an expression for views.sql: the blob ?1 as TEXT if it is valid UTF-8, and
-- otherwise as it is, because Python and other drivers refuse a row with invalid text.  ?2 is true if
-- the blob is known to be valid, which spares a check of 4 microseconds for a short ASCII body, and
-- of 30 for one with a degree sign.
--
-- Views cannot call our functions, and SQLite has none for this.  So the expression halves the bytes
-- until each piece is plain ASCII or a single character.  `cut` is the length of the first half: it
-- takes in the continuation bytes that follow it, which SQLite counts as part of the byte c0.  A
-- character is valid if it equals the encoding of its code point; SQLite does not decode U+FFFE and
-- U+FFFF.  The last SELECT gives the column the affinity of text, so that `body = 21` finds '21'.
(SELECT ?1 WHERE NOT ?2
    AND (length(CAST(?1 AS TEXT)) < length(?1) OR CAST(?1 AS TEXT) GLOB '*[^' || char(1, 45, 127) || ']*')
    AND EXISTS (
        WITH RECURSIVE piece(b, cut, depth) AS (
            SELECT ?1, NULL, 0
            UNION ALL
            SELECT CASE side WHEN 0 THEN b WHEN 1 THEN substr(b, 1, cut) ELSE substr(b, cut + 1) END,
                   CASE side WHEN 0 THEN max(0, length(b) / 2 - 4) + length(CAST(
                       substr(x'c0' || substr(b, max(2, length(b) / 2 - 2), 3), 1, 1) AS BLOB)) END,
                   depth + 1
            FROM piece, (SELECT 0 AS side UNION ALL SELECT 1 UNION ALL SELECT 2)
            WHERE CASE side WHEN 0 THEN cut IS NULL AND (length(CAST(b AS TEXT)) < length(b)
                                        OR CAST(b AS TEXT) GLOB '*[^' || char(1, 45, 127) || ']*')
                  ELSE cut < length(b) END
            ORDER BY 3 DESC)
        SELECT 1 FROM piece WHERE cut = length(b)
            AND b NOT IN (CAST(char(unicode(CAST(b AS TEXT))) AS BLOB), x'efbfbe', x'efbfbf'))
 UNION ALL SELECT CAST(?1 AS TEXT))
