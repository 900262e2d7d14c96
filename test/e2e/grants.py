# SPDX-License-Identifier: Apache-2.0
"""Changes users, ACLs, quotas and the cluster key, and checks what is in effect on each server."""

import collections
import hashlib
import os
import time

from harness import eventually, wire

BOUND_SECONDS = 10  # The documented time in which a server catches up with the controllers.
GET_ACL, GET_QUOTAS, GET_TABLE_COPIES = 3009, 900231, 900242

# A password, key, ACL entry or quota, which is given once and revoked at most once. It is in effect if the
# request succeeds and the response contains `evidence`. Grants without evidence are credentials, which
# NameServers and controllers know too.
Grant = collections.namedtuple("Grant", "name code ext evidence", defaults=(b"",))
# `command` holds mqadmin's arguments, and the others are lists of grants.
Change = collections.namedtuple("Change", "command gives revokes", defaults=((), ()))


def password_grant(user, password):
    signature = wire.signed({}, b"", user, password.encode())
    return Grant(f"password {password} of {user}", GET_TABLE_COPIES, signature)


def derive(purpose, key):
    return hashlib.sha512(f"orbitmq {purpose}\n{key}".encode()).digest()


def fingerprint(key):
    return derive("fingerprint", key).hex()[:16]


def key_grant(key):
    secret = derive("signing", key)[:32] + str(GET_TABLE_COPIES).encode()
    signature = wire.signed({}, b"", "__orbitmq_server", secret)
    return Grant(f"key {fingerprint(key)}", GET_TABLE_COPIES, signature)


def life_of(user):
    """Yields lists of concurrent changes, from the user's creation to the deletion."""
    first, second = password_grant(user, "first"), password_grant(user, "second")
    topic = f"{user}-events"
    right = Grant(f"right of {user}", GET_ACL, {"subject": f"User:{user}"}, topic.encode())
    quota = Grant(f"quota of {topic}", GET_QUOTAS, {}, topic.encode())
    yield [Change(f"createUser -u {user} -p first -t Super", [first]),
           Change(f"updateQuota -t {topic} --sendMessages 100", [quota])]
    yield [Change(f"updateUser -u {user} -p second", [second], [first]),
           Change(f"createAcl -s User:{user} -r Topic:{topic} -a Pub -d Allow", [right])]
    yield [Change(f"deleteAcl -s User:{user} -r Topic:{topic}", revokes=[right]),
           Change(f"deleteQuota -t {topic}", revokes=[quota])]
    yield [Change(f"deleteUser -u {user}", revokes=[second])]


def password_changes(user, password):
    """Like life_of, for an existing user whose password keeps changing."""
    while True:
        old, password = password, os.urandom(4).hex()
        yield [Change(f"updateUser -u {user} -p {password}", [password_grant(user, password)],
                      [password_grant(user, old)])]


def key_steps(old):
    """Yields the (primary, accepted, retired) keys after each step of endless rotations."""
    while True:
        new = os.urandom(32).hex()
        yield old, [new], []
        yield new, [old], []
        yield new, [], [old]
        old = new


class GrantChecker:
    """The acknowledged changes."""

    def __init__(self):
        self.expected = {}  # Name to (grant, whether it is in effect), in the order of the last changes.
        self.configured = []  # The names of the grants with which the servers first started.
        self.check_count = 0
        self._gone = set()  # (Address, name) of the revocations that a server has applied.

    def record(self, gives, revokes):
        for grant in (*gives, *revokes):
            self.expected.pop(grant.name, None)
            self.expected[grant.name] = grant, grant in gives

    def check(self, brokers, others, recent=0):
        """Checks servers that can reach the leader. `recent` limits the number of grants, unless it is 0."""
        deadline = time.monotonic() + BOUND_SECONDS
        for name in dict.fromkeys([*self.configured, *list(self.expected)[-recent:]]):
            grant, wanted = self.expected[name]
            for address in brokers if grant.evidence else [*brokers, *others]:
                self._await_state(address, grant, wanted, deadline)

    def _await_state(self, address, grant, wanted, deadline):
        def ask():
            with wire.Connection(address) as connection:
                return connection.call(grant.code, grant.ext)

        while True:
            overdue = time.monotonic() > deadline  # Before the query, so that a slow response is no failure.
            reply = eventually(ask)
            if (reply.code == 0 and grant.evidence in reply.body) == wanted:
                break
            assert (address, grant.name) not in self._gone, f"the revoked {grant.name} is back on {address}"
            assert not overdue, (f"the {grant.name} is {'not' if wanted else 'still'} in effect on {address} "
                                 f"after {BOUND_SECONDS} s: {reply}")
            time.sleep(0.1)
        self.check_count += 1
        if not wanted:
            self._gone.add((address, grant.name))
