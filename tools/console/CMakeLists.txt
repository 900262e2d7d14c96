# SPDX-License-Identifier: Apache-2.0
set(_web_files
  index.html
  openapi.yaml
  logo.svg
  style.css
  widgets.css
  overlays.css
  theme.js
  api.js
  app.js
  change.js
  chart.js
  dom.js
  format.js
  forms.js
  layout.js
  lists.js
  live.js
  permissions.js
  remedy.js
  router.js
  tables.js
  widgets.js
  pages/body.js
  pages/brokers.js
  pages/browser.js
  pages/dead_letters.js
  pages/group.js
  pages/jobs.js
  pages/lite_topics.js
  pages/login.js
  pages/message.js
  pages/overview.js
  pages/pending.js
  pages/quotas.js
  pages/security.js
  pages/topics.js
  pages/topology.js)
set(_embedded "vendor/chart.js=${ORBITMQ_CHART_JS}")
# Its licence requires every copy to include this notice.
if(EXISTS /usr/share/doc/libjs-chart.js/copyright)
  list(APPEND _embedded vendor/chart.js.copyright=/usr/share/doc/libjs-chart.js/copyright)
endif()
foreach(name IN LISTS _web_files)
  list(APPEND _embedded "${name}=${CMAKE_CURRENT_SOURCE_DIR}/web/${name}")
endforeach()
list(TRANSFORM _web_files PREPEND web/)
set(_script "${PROJECT_SOURCE_DIR}/cmake/embed_files.py")
add_custom_command(OUTPUT assets.cc COMMAND "${Python3_EXECUTABLE}" "${_script}" assets.cc
    tools/console/assets.h orbitmq::tools::console ${_embedded}
  DEPENDS "${_script}" "${ORBITMQ_CHART_JS}" ${_web_files} VERBATIM)

orbitmq_module(NAME console COLD
  SRCS
    api/access_api.cc
    api/api_call.cc
    api/audit_api.cc
    api/broker_api.cc
    api/cluster_api.cc
    api/dead_letter_api.cc
    api/group_api.cc
    api/message_api.cc
    api/paging.cc
    api/parameters.cc
    api/pending_api.cc
    api/permission_api.cc
    api/quota_api.cc
    api/topic_api.cc
    api_server.cc
    console.cc
    http/request_guard.cc
    http/web_server.cc
    http/worker_pool.cc
    state/history.cc
    state/known_replicas.cc
    state/logins.cc
    state/report.cc
    state/workspace.cc
  DEPS admin
  LIBS PkgConfig::ORBITMQ_LIBEVENT_OPENSSL OpenSSL::Crypto)
# Outside the unity build, so that a change to a page recompiles nothing else.
target_sources(orbitmq_console PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/assets.cc")
