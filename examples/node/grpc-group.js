// The RocketMQ 5 gRPC client sends messages with tags and keys, and a simple consumer filters them by tag.
//
//	npm install rocketmq-client-nodejs && node examples/node/grpc-group.js
const { Producer, SimpleConsumer } = require('rocketmq-client-nodejs')

const node = { endpoints: process.env.GRPC ?? '127.0.0.1:8081', namespace: '', requestTimeout: 30_000 }
const topic = 'example-node-grpc'

async function main() {
  const shop = new Producer({ ...node, topic })
  await shop.startup()
  for (const [number, tag] of ['open', 'paid', 'sent'].entries()) {
    const sent = await shop.send({ topic, tag, keys: [`order-${number}`], body: Buffer.from('42 EUR') })
    console.log(`stored as ${sent.messageId}`)
  }

  const billing = new SimpleConsumer({
    ...node, consumerGroup: 'example-node-accounts', subscriptions: new Map([[topic, 'paid || sent']]), awaitDuration: 5000,
  })
  await billing.startup()
  for (let got = 0; got < 2;) {
    for (const order of await billing.receive(16, 60_000)) { // invisible to other consumers for a minute
      console.log(`${order.keys[0]} is ${order.tag}`)
      await billing.ack(order)
      got++
    }
  }
  await billing.shutdown()
  await shop.shutdown()
}

main().then(() => process.exit(), err => { console.error(err); process.exit(1) })
