// SPDX-License-Identifier: Apache-2.0
// Sends a message to `mqbroker --standalone` and receives it, with Apache's gRPC client for Node.js.
const {Producer, SimpleConsumer} = require('rocketmq-client-nodejs');

async function main() {
  const logger = {debug() {}, info() {}, warn: console.warn, error: console.error};
  const options = {endpoints: '127.0.0.1:8081', namespace: '', logger};

  const producer = new Producer({...options, topic: 'hello-nodejs'});
  await producer.startup();
  const receipt = await producer.send({topic: 'hello-nodejs', body: Buffer.from('hello from Node.js')});
  console.log('sent:', receipt.messageId);
  await producer.shutdown();

  const subscriptions = new Map([['hello-nodejs', '*']]);
  const consumer = new SimpleConsumer({...options, consumerGroup: 'nodejs-readers', subscriptions});
  await consumer.startup();
  for (const message of await consumer.receive(16, 30000)) {
    console.log('received:', message.body.toString());
    await consumer.ack(message);
  }
  await consumer.shutdown();
}

main();
