# SPDX-License-Identifier: Apache-2.0
"""Message traces: Java's client and our SDK write them, Java's mqadmin and ours read them."""

import os
import re
import subprocess

from report import check, wait_until
from suite_later import NAMES, Part

JAVA = 'java-5.5.0'
DEFAULT_TOPIC = 'RMQ_SYS_TRACE_TOPIC'


def traces(context, report):
    context.begin_peers(JAVA, 'sdk')
    for kind in ('ours', 'apache'):
        Traces(context, context.servers(kind)).run(report)
    ours = Traces(context, context.servers('ours'))
    report.case("our broker: Java's traces go to the default topic", ours.by_default)


class Traces(Part):
    def run(self, report):
        self.shapes = {}
        for name in (JAVA, 'sdk'):
            title = '%s: both mqadmins read the traces of %s' % (NAMES[self.pair.kind], name)
            report.case(title, self._exchange, name)
        report.case(self.title("trace records have the fields of Java's"), self._same)
        report.case(self.title('both mqadmins read the traces of transactions and recalls'), self._others)

    def _exchange(self, name):
        word = name.split('-')[0]
        topic, trace = self.make_topic('Traced-' + word), self.make_topic('Trace-' + word)
        sent = self._trace_one(name, topic, trace)
        self.shapes[name] = sorted(self._shape(fields, word, sent) for fields in self._written(trace))

    def by_default(self):
        """Neither the client nor the mqadmins are told a topic, and only traceTopicEnable has made it."""
        check(self._routed(DEFAULT_TOPIC), 'the default topic has no route')
        self._trace_one(JAVA, self.make_topic('Traced-default'), None)

    def _trace_one(self, name, topic, trace):
        """Sends and consumes a message, and returns the event of the send. trace: None for the default."""
        peer, where = self.context.peer(name), dict(self.where(topic), trace=trace or 'default')
        consumer = peer.begin('consume', **where, timeout_ms=120000)
        # Java's consumer sets up its tracing last in start(), and does not trace what it gets before that.
        consumer.until(lambda job: job.of('assigned'), 40, 'the end of its start')
        sent = self._event(peer.run('send', **where, prefix='key'), 'sent')
        stored = trace or DEFAULT_TOPIC
        wait_until(lambda: len(self._written(stored)) == 3, 40, lambda: '3 of %s' % self._written(stored))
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
        """The record without names, ids and times."""
        cost = {'Pub': 10, 'SubAfter': 3}.get(fields[0])
        text = ' '.join('MS' if at == cost and field.isdigit() else field for at, field in enumerate(fields))
        text = text.replace(word, '').replace(sent['msgId'], 'ID').replace(sent['offsetMsgId'], 'PLACE')
        return re.sub(r'\b\d{13}\b', 'TIME', re.sub(r'[0-9A-F]{32,}', 'DELIVERY', text))

    def _same(self):
        check(self.shapes['sdk'] == self.shapes[JAVA], 'they differ', self.shapes)

    def _shown(self, trace, message_id, expected):
        words = ['queryMsgTraceById', '-i', message_id, '-n', self.pair.namesrv]
        words += ['-t', trace] if trace else []
        command = [os.path.join(self.context.build, 'bin', 'mqadmin'), *words]

        def ours():
            return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout

        def rows(text):
            return [line.split()[:2] for line in text.splitlines() if line.strip().endswith('success')]

        wait_until(lambda: rows(ours()) == expected, 30, lambda: 'our mqadmin shows the trace: ' + ours())
        text = self._event(self.context.peer(JAVA).run('admin', *words), 'output')['text']
        check(rows(text) == expected and 'Exception' not in text, "Java's mqadmin shows other rows", text)

    def _others(self):
        topic, trace = self.make_topic('Traced-later'), self.make_topic('Trace-later')
        where = dict(self.where(topic), trace=trace)
        job = self.peer.begin('transact', **where, count=1, prefix='t', end='commit', answer='commit')
        job.until(lambda job: job.of('waiting'), 40, 'the end of its transaction').stop()
        timed = self._event(self.peer.run('send', **where, prefix='r', after_ms=600000), 'sent')
        self.peer.run('recall', **where, handle=timed['recall'])
        kinds = {'Pub', 'EndTransaction', 'Recall'}
        wait_until(lambda: {fields[0] for fields in self._written(trace)} == kinds, 30, 'each kind')
        # Both decode all records of the message, though they show only that of the send.
        for event in (job.of('ended')[0], timed):
            self._shown(trace, event['msgId'], [['Pub', 'G-' + topic]])
