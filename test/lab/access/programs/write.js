// Runs the attempts on standard input with kafkajs. See ../clients.go for the format.
const { readFileSync } = require('fs')
const { Kafka, logLevel } = require('kafkajs')

const [username, authority] = process.argv.slice(2)
const SASL_AUTHENTICATION_FAILED = 58

function codeOf (error) {
  for (let e = error; e; e = e.cause) {
    if (e.name === 'KafkaJSSASLAuthenticationError') return SASL_AUTHENTICATION_FAILED
    if (e.name === 'KafkaJSProtocolError') return e.code
  }
  return -1
}

async function write (line) {
  const [row, address, tls, mechanism, secret, topic, patience] = line.split('\t')
  const config = {
    brokers: [address], ssl: tls === 'true' && { ca: readFileSync(authority) }, retry: { retries: 0 }, logLevel: logLevel.NOTHING,
    connectionTimeout: Number(patience), authenticationTimeout: Number(patience)
  }
  if (secret && mechanism === 'certificate') {
    config.ssl.key = config.ssl.cert = readFileSync(secret)
  } else if (secret) {
    config.sasl = { mechanism: mechanism.toLowerCase(), username, password: secret, oauthBearerProvider: async () => ({ value: secret }) }
  }
  const producer = new Kafka(config).producer({ retry: { retries: 0 } })
  try {
    await producer.connect()
    await producer.send({ topic, messages: [{ value: row }] })
    return 0
  } catch (error) {
    return codeOf(error)
  }
}

Promise.all(readFileSync(0, 'utf8').trim().split('\n').map(write)).then(codes => {
  process.stdout.write(codes.map(code => `= ${code}\n`).join(''), () => process.exit(0))
})
