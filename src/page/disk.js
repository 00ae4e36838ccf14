// Works out how many days of messages the disk holds now, and how many it has room for.

import {askJson, rights} from "./broker.js";
import {cluster} from "./cluster.js";
import {readRange} from "./messages.js";
import {DAY_MS, HOUR_MS, MINUTE_MS} from "./ranges.js";
import {age, bytes, duration, now} from "./words.js";

const WARN_DAYS = 30;
let oldest, oldestReadAt = -Infinity;

/**
 * Takes the member `disk` of GET /rates, the time that the log covers, which may be undefined, and the size of the statistics and the WALs.
 * Returns the share of the disk that is in use, sentences, and whether the disk will be full within WARN_DAYS.
 */
export function forecast(disk, heldMs, otherBytes = 0) {
  const {file_bytes: used, free_bytes: free, retention_ms: retentionMs, retention_bytes: quota} = disk, total = used + otherBytes;
  const result = (outlook, isTrouble = false) => ({share: total / (total + free), outlook, isTrouble, use: `${bytes(total)} used, ${bytes(free)} free`,
    backup: disk.backup_time ? `Last backup ${age(disk.backup_time)} ago.` : "No backup is recorded.",
    held: heldMs === undefined ? "" : `Holds ${duration(heldMs / 1000)} of messages`});
  if (free === 0) return result("The disk is full. Free some space, or delete messages and keep their statistics (hearsay delete --messages-only).", true);
  if (!(heldMs >= HOUR_MS)) return result(heldMs === undefined ? "" : "A forecast appears after an hour of messages.");
  const isCapped = quota > 0 && quota < used + free, roomMs = heldMs * (isCapped ? quota : used + free) / used;
  const room = roomMs > 3650 * DAY_MS ? "more than 10 years" : `about ${duration(roomMs / 1000)}`;
  if (retentionMs > 0 && retentionMs <= roomMs) return result(`There is room for ${room}. Messages are kept for ${duration(retentionMs / 1000)}.`);
  if (isCapped) return result(`The limit of ${bytes(quota)} has room for ${room}. Older messages are removed.`);
  if (roomMs - heldMs > WARN_DAYS * DAY_MS) return result(`There is room for ${room}.`);
  return result(`The disk will be full in about ${duration((roomMs - heldMs) / 1000)}. Set retention-bytes, or a shorter retention.`, true);
}

/** Returns the answer of GET /rates, with the `otherBytes` of forecast(). If the engine reports its disk, the answer also has a `forecast`. */
export async function readRates(signal) {
  const rates = await askJson("rates", {signal}), {statistics} = cluster ?? await askJson("cluster", {signal});
  const otherBytes = (statistics?.disk_bytes ?? statistics?.bytes ?? 0) + (rates.disk?.wal_bytes ?? 0); // older releases report no WAL
  if (rates.disk && rights.read && performance.now() - oldestReadAt > (oldest ? 10 : 0.2) * MINUTE_MS) {
    oldestReadAt = performance.now();
    oldest = (await readRange("#", "early=1&limit=1", undefined, "oldest").catch(() => undefined))?.messages[0]?.time;
  }
  return {...rates, otherBytes, forecast: rates.disk && forecast(rates.disk, oldest && Math.max(0, now() - Date.parse(oldest)), otherBytes)};
}
