// Writes a point with each of the two libraries that Node-RED's nodes for InfluxDB use.
import {InfluxDB, Point} from "@influxdata/influxdb-client";
import classic from "influx";

const [port, username, password] = process.argv.slice(2);

const first = new classic.InfluxDB({host: "127.0.0.1", port, username, password, database: "home"});
await first.writePoints([{measurement: "°C", tags: {by: "influx 5"}, fields: {value: 3, note: 'a "b"'}}]);

const second = new InfluxDB({url: `http://127.0.0.1:${port}`, token: `${username}:${password}`});
const writer = second.getWriteApi("", "home/autogen", "ms", {gzipThreshold: 0, maxRetries: 0});
writer.writePoint(new Point("°C").tag("by", "client 2").floatField("value", 4).stringField("note", 'a "b"'));
await writer.close();
