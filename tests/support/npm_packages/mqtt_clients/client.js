// MQTT.js as a command, in Node and in a page: test_mqtt_clients.py says what it is asked to do.
const inPage = typeof window !== 'undefined'
const library = inPage ? window.mqtt : require('mqtt')
const words = inPage ? decodeURIComponent(location.search.slice(1)).split(' ') : process.argv.slice(2)
const [what, url, id, topic, qos, retain, count] = words
const say = line => console.log(inPage ? `${id}: ${line}` : line) // the pages of a browser share its log

const client = library.connect(url, {
  clientId: id,
  protocolVersion: inPage ? 5 : 4,
  clean: false,
  properties: inPage ? { sessionExpiryInterval: 600 } : undefined,
  reconnectPeriod: 200,
  will: { topic: id, payload: 'gone', qos: 1, retain: false }
})

if (what === 'sub') {
  client.on('connect', () => client.subscribe(topic, { qos: 2 }))
  client.on('message', (name, payload, packet) => say(`${name} ${payload} ${packet.qos} ${Number(packet.retain)}`))
} else {
  // After a reconnect it first sends again what was not acknowledged, one message after the other, each after an
  // fsync: so only 200 are on their way.  `connect` comes when that is over; what is published before may fail.
  const options = { qos: Number(qos), retain: retain === '1' }
  let next = 0
  let acknowledged = 0
  let isReady = false
  const publish = () => {
    while (isReady && next < Math.min(acknowledged + 200, Number(count))) {
      client.publish(topic, String(next++), options, error => {
        if (error) say(`error: ${error.message}`)
        if (++acknowledged === Number(count)) client.end(false, {}, () => say('done'))
        publish()
      })
    }
  }
  client.on('close', () => { isReady = false })
  client.on('connect', () => { isReady = true; publish() })
}
