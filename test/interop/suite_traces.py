# SPDX-License-Identifier: Apache-2.0
"""Message traces: the Java client and the SDK write them, and both mqadmin tools read them."""

import os
import re
import subprocess

from harness import check, until
from interop.suite_later import NAMES, Part

JAVA = 'java-5.5.0'
DEFAULT_TOPIC = 'RMQ_SYS_TRACE_TOPIC'


def traces(context, report):
    context.begin_peers(JAVA, 'sdk')
    for kind in ('ours', 'apache'):
        Traces(context, context.servers(kind)).run(report)
    on_orbitmq = Traces(context, context.servers('ours'))
    report.case("OrbitMQ's broker: Java's traces go to the default topic", on_orbitmq.by_default)


class Traces(Part):
    def run(self, report):
        self.shapes = {}
        for name in (JAVA, 'sdk'):
            title = '%s: both mqadmins read the traces of %s' % (NAMES[self.pair.kind], name)
            report.case(title, self._exchange, name)
        report.case(self.title("trace records have the same fields as Java's"), self._same)
        report.case(
            self.title('both mqadmins read the traces of transactions and recalls'),
            self._transactions_and_recalls,
        )

    def _exchange(self, name):
        word = name.split('-')[0]
        topic, trace = self.create_topic('Traced-' + word), self.create_topic('Trace-' + word)
        sent = self._trace_one(name, topic, trace)
        self.shapes[name] = sorted(self._shape(fields, word, sent) for fields in self._written(trace))

    def by_default(self):
        """No trace topic is specified anywhere. Only traceTopicEnable creates the default one."""
        check(self._routed(DEFAULT_TOPIC), 'the default topic has no route')
        self._trace_one(JAVA, self.create_topic('Traced-default'), None)

    def _trace_one(self, name, topic, trace):
        """Sends and consumes one message, and returns the "sent" event. `trace`: None for the default topic.
        """
        peer, where = self.context.peer(name), dict(self.where(topic), trace=trace or 'default')
        consumer = peer.begin('consume', **where, timeout_ms=120000)
        # Java's consumer enables tracing at the end of start(), and does not trace earlier deliveries.
        consumer.until(lambda job: job.of('assigned'), 40, 'startup')
        # Java's producer does not wait for its asynchronous trace records when it shuts down.
        stay = {'stay': 'on'} if name == JAVA else {}
        producer = peer.begin('send', **where, **stay, prefix='key')
        sent = producer.until(lambda job: job.of('sent'), 40, 'the send').of('sent')[0]
        stored = trace or DEFAULT_TOPIC
        until(
            lambda: len(self._written(stored)) == 3,
            40,
            lambda: 'there are 3 trace records: %s' % self._written(stored),
        )
        if stay:
            producer.stop()
        producer.wait(40)
        consumer.stop()
        self._shown(trace, sent['msgId'], [['Pub', 'G-' + topic], ['Sub', 'G-' + topic]])
        return sent

    @staticmethod
    def _event(events, name):
        return [event for event in events if event['event'] == name][0]

    def _written(self, trace):
        text = ''.join(record['body'].decode() for record in self.records(trace))
        return [record.split('\x01') for record in text.split('\x02') if record]

    @staticmethod
    def _shape(fields, word, sent):
        """Returns the trace record with names, ids and times masked."""
        cost = {'Pub': 10, 'SubAfter': 3}.get(fields[0])
        text = ' '.join('MS' if at == cost and field.isdigit() else field for at, field in enumerate(fields))
        text = text.replace(word, '').replace(sent['msgId'], 'ID').replace(sent['offsetMsgId'], 'PLACE')
        return re.sub(r'\b\d{13}\b', 'TIME', re.sub(r'[0-9A-F]{32,}', 'DELIVERY', text))

    def _same(self):
        check(self.shapes['sdk'] == self.shapes[JAVA], 'the trace records differ', self.shapes)

    def _shown(self, trace, message_id, expected):
        words = ['queryMsgTraceById', '-i', message_id, '-n', self.pair.namesrv]
        words += ['-t', trace] if trace else []
        command = [os.path.join(self.context.build, 'bin', 'mqadmin'), *words]

        def our_output():
            return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout

        def rows(text):
            return [line.split()[:2] for line in text.splitlines() if line.strip().endswith('success')]

        until(
            lambda: rows(our_output()) == expected,
            30,
            lambda: "OrbitMQ's mqadmin shows the trace: " + our_output(),
        )
        text = self._event(self.context.peer(JAVA).run('admin', *words), 'output')['text']
        check(rows(text) == expected and 'Exception' not in text, "Java's mqadmin shows the wrong rows", text)

    def _transactions_and_recalls(self):
        topic, trace = self.create_topic('Traced-later'), self.create_topic('Trace-later')
        where = dict(self.where(topic), trace=trace)
        job = self.peer.begin('transact', **where, count=1, prefix='t', end='commit', answer='commit')
        job.until(lambda job: job.of('waiting'), 40, 'the end of the transaction').stop()
        timed = self._event(self.peer.run('send', **where, prefix='r', after_ms=600000), 'sent')
        self.peer.run('recall', **where, handle=timed['recall'])
        kinds = {'Pub', 'EndTransaction', 'Recall'}
        until(
            lambda: {fields[0] for fields in self._written(trace)} == kinds, 30, 'all trace types are written'
        )
        # Both tools decode all trace records of the message, although they show only the send.
        for event in (job.of('ended')[0], timed):
            self._shown(trace, event['msgId'], [['Pub', 'G-' + topic]])
