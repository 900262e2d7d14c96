# SPDX-License-Identifier: Apache-2.0
"""The suites that run.py runs, in order."""

from suite_access_control import access_control
from suite_admin import admin
from suite_batches import batches
from suite_c_api import c_api
from suite_clients import clients, sdk
from suite_cluster import cluster
from suite_compression import compression
from suite_console import console
from suite_controller import controller
from suite_crossed import crossed
from suite_dedup import dedup
from suite_filters import filters
from suite_go_consumers import go_consumers
from suite_grpc import grpc, grpc_proxy, proxy
from suite_later import later
from suite_light_queues import light_queues
from suite_metrics import metrics
from suite_migration import migration
from suite_mixed import mixed, polling
from suite_mqadmin import mqadmin
from suite_namespaces import namespaces
from suite_ordered import ordered
from suite_pop_mode import pop_mode
from suite_pop_queries import pop_queries
from suite_priority import priority
from suite_replication import replication
from suite_replies import replies
from suite_sdk_admin import sdk_admin
from suite_sdk_pop import sdk_pop
from suite_switch import switch
from suite_timers import timers
from suite_tls import tls
from suite_traces import traces
from suite_transactions import transactions

SUITES = {
    'clients': clients,
    'transactions': transactions,
    'compression': compression,
    'admin': admin,
    'mqadmin': mqadmin,
    'metrics': metrics,
    'console': console,
    'mixed': mixed,
    'tls': tls,
    'access-control': access_control,
    'sdk': sdk,
    'c-api': c_api,
    'batches': batches,
    'light-queues': light_queues,
    'namespaces': namespaces,
    'dedup': dedup,
    'filters': filters,
    'polling': polling,
    'sdk-admin': sdk_admin,
    'sdk-pop': sdk_pop,
    'pop-queries': pop_queries,
    'priority': priority,
    'later': later,
    'ordered': ordered,
    'replies': replies,
    'traces': traces,
    'go-consumers': go_consumers,
    'timers': timers,
    'pop-mode': pop_mode,
    'grpc': grpc,
    'grpc-proxy': grpc_proxy,
    'proxy': proxy,
    'crossed': crossed,
    'replication': replication,
    'cluster': cluster,
    'switch': switch,
    'migration': migration,
    'controller': controller,
}

# These suites run Apache's proxy or restart Apache's servers many times, which is too slow for every commit.
MIXED_GROUPS = ('grpc-proxy', 'proxy', 'cluster', 'switch', 'migration')
STAGES = {'interop': [name for name in SUITES if name not in MIXED_GROUPS], 'mixed-groups': MIXED_GROUPS}
