# SPDX-License-Identifier: Apache-2.0
"""The suites that run.py runs, in order."""

from interop.suite_access_control import access_control
from interop.suite_admin import admin
from interop.suite_balancers import haproxy, nginx, nginx_long
from interop.suite_batches import batches
from interop.suite_c_api import c_api
from interop.suite_clients import clients, sdk
from interop.suite_cluster import cluster
from interop.suite_compression import compression
from interop.suite_console import console
from interop.suite_controller import controller
from interop.suite_cpp_client import cpp_client
from interop.suite_crossed import crossed
from interop.suite_dedup import dedup
from interop.suite_filters import filters
from interop.suite_go_consumers import go_consumers
from interop.suite_grpc import grpc, grpc_apache, grpc_proxy, proxy
from interop.suite_integrations import integrations
from interop.suite_later import later
from interop.suite_light_queues import light_queues
from interop.suite_lite import lite, lite_full, lite_proxy, lite_store
from interop.suite_metrics import metrics
from interop.suite_migration import migration
from interop.suite_mirror import mirror
from interop.suite_mixed import mixed, polling
from interop.suite_mqadmin import mqadmin
from interop.suite_namespaces import namespaces
from interop.suite_ordered import ordered
from interop.suite_pop_mode import pop_mode
from interop.suite_pop_queries import pop_queries
from interop.suite_priority import priority
from interop.suite_replication import replication
from interop.suite_replies import replies
from interop.suite_sdk_admin import sdk_admin
from interop.suite_sdk_pop import sdk_pop
from interop.suite_switch import switch
from interop.suite_timers import timers
from interop.suite_tls import tls
from interop.suite_traces import traces
from interop.suite_transactions import transactions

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
    'cpp-client': cpp_client,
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
    'mirror': mirror,
    'later': later,
    'ordered': ordered,
    'replies': replies,
    'traces': traces,
    'go-consumers': go_consumers,
    'timers': timers,
    'pop-mode': pop_mode,
    'grpc': grpc,
    'grpc-proxy': grpc_proxy,
    'grpc-apache': grpc_apache,
    'proxy': proxy,
    'lite': lite,
    'lite-full': lite_full,
    'lite-proxy': lite_proxy,
    'lite-store': lite_store,
    'haproxy': haproxy,
    'nginx': nginx,
    'nginx-long': nginx_long,
    'integrations': integrations,
    'crossed': crossed,
    'replication': replication,
    'cluster': cluster,
    'switch': switch,
    'migration': migration,
    'controller': controller,
}

# These suites are too slow for every commit: they run Apache's proxy or a load balancer, restart Apache's
# servers many times, build an application, or wait for minutes.
MIXED_GROUPS = ('grpc-proxy', 'grpc-apache', 'proxy', 'haproxy', 'nginx', 'nginx-long', 'crossed',
                'replication', 'cluster', 'switch', 'migration', 'lite-full', 'lite-proxy', 'lite-store',
                'integrations')
STAGES = {'interop': [name for name in SUITES if name not in MIXED_GROUPS], 'mixed-groups': MIXED_GROUPS}
