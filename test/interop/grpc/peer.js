// SPDX-License-Identifier: Apache-2.0
// The official gRPC client for Node.js, with the commands of java/src/Grpc.java.
'use strict';

const readline = require('node:readline');
const zlib = require('node:zlib');
const rocketmq = require('rocketmq-client-nodejs');
const {FilterType, TransactionResolution} =
  require('rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb');

const running = new Map();

function emit(id, event, values) {
  console.log(JSON.stringify({id, event, ...values}));
}

function describe(error) {
  const text = `${error} (code ${error.code})`;
  return error.cause ? `${text}; cause: ${describe(error.cause)}` : text;
}

async function withClient(client, action) {
  try {
    await client.startup();
    await action(client);
  } finally {
    await client.shutdown();
  }
}

// One input line. It is also the listener and the transaction checker of its client.
class Command {
  constructor(line) {
    const [id, name, ...words] = line.trim().split(/ +/);
    this.id = id;
    this.values = Object.fromEntries(words.map((word) => word.match(/^([^=]*)=(.*)$/).slice(1)));
    this.isStopped = false;
    this.stopped = new Promise((resolve) => { this.resolveStopped = resolve; });
    this.released = new Promise((resolve) => { this.resolveReleased = resolve; });
    const actions = {'grpc-send': this.produce, 'grpc-push': this.listen, 'grpc-simple': this.receive,
      'release': this.release, 'stop': this.stop};
    this.ended = actions[name].call(this)
      .then(() => emit(id, 'done'), (error) => emit(id, 'error', {text: describe(error)}));
    running.set(id, this);
  }

  async release() {
    running.get(this.values.of).resolveReleased();
  }

  async stop() {
    const other = running.get(this.values.of);
    other.isStopped = true;
    other.resolveStopped();
    await other.ended;
  }

  options() {
    const {endpoint, user, password, timeout_s: timeout, tls} = this.values;
    return {
      endpoints: endpoint,
      namespace: '',
      sslEnabled: tls && tls === 'on',
      sessionCredentials: user && {accessKey: user, accessSecret: password},
      requestTimeout: timeout && timeout * 1000,
    };
  }

  async produce() {
    const {topic, prefix, count, end, recall} = this.values;
    await withClient(new rocketmq.Producer({...this.options(), topic, checker: this}), async (producer) => {
      for (let number = 0; number < count; number++) {
        const key = `${prefix}-${number}`;
        const transaction = end && producer.beginTransaction();
        const sent = await producer.send(this.message(key, number), transaction);
        if (end === 'commit') {
          await transaction.commit();
        } else if (end === 'rollback') {
          await transaction.rollback();
        } else if (recall) {
          await producer.recallMessage(topic, sent.recallHandle);
        }
        emit(this.id, 'sent', {key, msgId: sent.messageId});
      }
      if (end === 'open') await this.stopped;
    });
  }

  async check(message) {
    if (this.values.end !== 'open') return TransactionResolution.TRANSACTION_RESOLUTION_UNSPECIFIED;
    this.report('checked', message);
    return TransactionResolution.COMMIT;
  }

  message(key, number) {
    const {topic, tag = 'TagA', note, fifo, priority, at_ms: due} = this.values;
    const inTurn = (list) => list.split(',')[number % list.split(',').length];
    const properties = new Map([['number', String(number)]]);
    if (note) properties.set('note', note);
    return {
      topic,
      tag,
      properties,
      keys: note ? [key, 'second'] : [key],
      body: Buffer.from(`body of ${key}`),
      messageGroup: fifo && inTurn(fifo),
      priority: priority && Number(inTurn(priority)),
      deliveryTimestamp: due && new Date(Number(due)),
    };
  }

  consumerOptions() {
    const {topic, group, sql, tags = '*'} = this.values;
    const filter = sql ? new rocketmq.FilterExpression(sql, FilterType.SQL) : tags;
    return {...this.options(), consumerGroup: group, subscriptions: new Map([[topic, filter]])};
  }

  async listen() {
    const consumer = new rocketmq.PushConsumer({...this.consumerOptions(), messageListener: this});
    await withClient(consumer, () => this.stopped);
  }

  async receive() {
    const {invisible_ms: invisible = 600000, change_ms: changed, extend} = this.values;
    const options = {...this.consumerOptions(), awaitDuration: 1000};
    await withClient(new rocketmq.SimpleConsumer(options), async (consumer) => {
      while (!this.isStopped) {
        for (const message of await consumer.receive(3, Number(invisible))) {
          if (await this.consume(message) === rocketmq.ConsumeResult.SUCCESS) {
            if (extend) await consumer.changeInvisibleDuration(message, Number(invisible));
            await consumer.ack(message);
          } else if (changed) {
            await consumer.changeInvisibleDuration(message, Number(changed));
          }
        }
      }
    });
  }

  async consume(message) {
    this.report('received', message);
    if (message.tag === 'Hold') await this.released;
    const fails = message.keys.includes(this.values.fail);
    return fails ? rocketmq.ConsumeResult.FAILURE : rocketmq.ConsumeResult.SUCCESS;
  }

  report(event, message) {
    if (message.corrupted) emit(this.id, 'error', {text: `wrong body digest in ${message.messageId}`});
    emit(this.id, event, {
      topic: message.topic,
      key: [...message.keys].sort().join(' '),
      tag: message.tag,
      properties: [...message.properties].map((pair) => pair.join('=')).sort().join(' '),
      fifo: message.messageGroup,
      priority: message.priority,
      due_ms: message.deliveryTimestamp?.getTime() ?? 0,
      born_ms: message.bornTimestamp?.getTime() ?? 0,
      born_host: message.bornHost,
      msgId: message.messageId,
      attempt: message.deliveryAttempt,
      crc: zlib.crc32(message.body),
      at_ms: Date.now(),
    });
  }
}

emit('0', 'ready');
readline.createInterface({input: process.stdin})
  .on('line', (line) => new Command(line))
  .on('close', () => process.exit(0));
