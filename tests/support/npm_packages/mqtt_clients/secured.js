// One user's clients over TLS, in Node and in a page: test_tls_clients.py says what must come out.
// Each publishes 0, 1 and so on, one after the other, and tells of each tenth; none connects again by itself.
const inPage = typeof window !== 'undefined'
const library = inPage ? window.mqtt : require('mqtt')
const words = inPage ? decodeURIComponent(location.search.slice(1)).split(' ') : process.argv.slice(2)
const [id, address, user, secret] = words
const say = line => console.log(inPage ? `${id}: ${line}` : line) // the pages of a browser share its log
const token = `access_token=${secret}`

function publishForever (name, publish) {
  const next = async n => {
    await publish(`${id}/${name}`, String(n))
    if (n % 10 === 0) say(`${name} ${n}`)
    setTimeout(next, 5, n + 1)
  }
  next(0).catch(error => say(`lost ${name}: ${error}`))
}

function overMqtt (name, url) {
  const client = library.connect(url, { username: user, password: secret, reconnectPeriod: 0 })
  client.on('error', error => say(`lost ${name}: ${error}`))
  client.on('close', () => say(`lost ${name}`))
  client.on('connect', () => publishForever(name, (topic, text) => client.publishAsync(topic, text, { qos: 1 })))
}

async function overHttp (topic, text) {
  const headers = { Authorization: `Basic ${btoa(`${user}:${secret}`)}` }
  const answer = await fetch(`https://${address}/topics/${topic}`, { method: 'POST', body: text, headers })
  if (answer.status !== 201) throw new Error(await answer.text())
  await answer.text()
}

// What all of them publish, in one stream that must not end.
async function readStream () {
  const url = `https://${address}/topics/${id}/%23?${token}`
  const seen = {}
  const take = (topic, text) => {
    const name = topic.split('/')[1]
    if (Number(text) !== (seen[name] ?? -1) + 1) say(`lost messages of ${name} before ${text}`)
    seen[name] = Number(text)
    if (seen[name] % 10 === 0) say(`read-${name} ${text}`)
  }
  if (inPage) {
    const source = new EventSource(url)
    source.onerror = () => say('lost the stream')
    source.onmessage = event => { const m = JSON.parse(event.data); take(m.topic, m.body) }
    return new Promise(resolve => { source.onopen = resolve })
  }
  const answer = await fetch(url, { headers: { Accept: 'application/x-ndjson' } })
  if (answer.status !== 200) throw new Error(await answer.text())
  const read = async () => {
    let rest = ''
    for await (const part of answer.body.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + part).split('\n')
      rest = lines.pop()
      for (const m of lines.filter(Boolean).map(JSON.parse)) if (m.topic) take(m.topic, m.body)
    }
    throw new Error('it ended')
  }
  read().catch(error => say(`lost the stream: ${error}`))
}

readStream().then(() => {
  overMqtt('wss', `wss://${address}/mqtt`)
  if (!inPage) overMqtt('mqtts', `mqtts://${address}`)
  publishForever('https', overHttp)
}).catch(error => say(`lost the stream: ${error}`))
