# SPDX-License-Identifier: Apache-2.0
"""The SDK's admin client against Apache's servers. test/client/admin covers OrbitMQ's."""

import time

from harness import check, until, wire

TOPIC, GROUP = 'Administered', 'AdministeredGroup'
GET_ROUTE, TOPIC_NOT_EXIST = 105, 17


def sdk_admin(context, report):
    if context.sdk_program != 'ours':
        return
    scenario = Scenario(context)
    report.case('SDK admin client, Apache: creates a topic and a group', scenario.create)
    report.case('SDK admin client, Apache: resets a stopped group, reports its lag', scenario.reset_stopped)
    report.case('SDK admin client, Apache: resets a running group', scenario.reset_running)
    report.case('SDK admin client, Apache: deletes the group and the topic', scenario.delete)


class Scenario:
    def __init__(self, context):
        self.pair, self.sdk = context.servers('apache'), context.peer('sdk')
        self.where = {'namesrv': self.pair.namesrv, 'topic': TOPIC, 'group': GROUP}

    def call(self, method, code='kOk', **values):
        """Checks the status code and returns the rows of the result."""
        events = self.sdk.run('administer', call=method, **self.where, **values)
        check(events[-1]['code'] == code, '%s did not return %s' % (method, code), events)
        return [event['value'] for event in events if event['event'] == 'row']

    def expect(self, rows, method, **values):
        found = self.call(method, **values)
        check(found == rows, '%s did not return %s' % (method, rows), found)

    def route_code(self, topic):
        with wire.Connection(self.pair.namesrv) as namesrv:
            return namesrv.call(GET_ROUTE, {'topic': topic}).code

    def send(self, count, total):
        self.sdk.run('send', **self.where, count=count, prefix='m%d' % total)
        # Apache's broker builds its queues in the background.
        until(lambda: self.call('Progress')[0].startswith('end %d,' % total), 30, 'the queue has grown')

    def create(self):
        self.call('Progress', 'kNotFound')
        self.call('CreateTopic')
        check(self.route_code(TOPIC) == 0, 'the topic has no route', TOPIC)
        self.call('CreateTopic')
        self.call('CreateTopic', 'kAlreadyExists', queues=2)
        self.call('Progress', 'kNotFound')
        self.call('CreateGroup')
        self.call('CreateGroup')
        topics, groups = self.call('ListTopics'), self.call('ListGroups')
        check(TOPIC in topics and GROUP in groups, 'the new names are not listed', (topics, groups))
        internal = [name for name in topics + groups if 'SYS' in name.upper() or 'DefaultCluster' in name]
        check(not internal, 'internal names are listed', internal)
        levels = self.call('BrokerVersions')
        check(set(levels) == {'level 1'}, 'wrong format levels', levels)

    def reset_stopped(self):
        self.send(2, 2)
        between = int(time.time() * 1000) + 1
        until(lambda: time.time() * 1000 > between, 5, 'the clock advances')
        self.send(1, 3)
        self.expect(['end 3, committed none, lag 3'], 'Progress')
        for offset, method, time_ms in (
            (3, 'ResetToEnd', 0),
            (0, 'ResetToBegin', 0),
            (3, 'ResetToTime', between + 3_600_000),
            (2, 'ResetToTime', between),
        ):
            self.expect([offset], method, time_ms=time_ms)
            self.expect(['end 3, committed %d, lag %d' % (offset, 3 - offset)], 'Progress')

    def reset_running(self):
        job = self.sdk.begin('consume', **self.where, expect=100, timeout_ms=120000)
        job.until(lambda it: it.of('received'), 60, 'the last message')
        self.call('DeleteGroup', 'kFailedPrecondition')
        self.expect([0], 'ResetToBegin')
        self.send(1, 4)  # Apache's broker applies the reset only when the parked pull returns.
        job.until(lambda it: {0, 1} <= {event['offset'] for event in it.of('received')}, 60, 'the replay')
        job.stop()
        check(job.of('received')[0]['offset'] == 2, 'the group did not start at its reset offset', job.events)

    def delete(self):
        self.call('DeleteGroup')
        self.call('DeleteGroup', 'kNotFound')
        self.call('DeleteTopic')
        self.call('DeleteTopic', 'kNotFound')
        for topic in (TOPIC, '%RETRY%' + GROUP):
            check(self.route_code(topic) == TOPIC_NOT_EXIST, 'the route still exists', topic)
