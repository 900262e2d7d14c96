# SPDX-License-Identifier: Apache-2.0
openapi: 3.1.0
info:
  title: OrbitMQ console API
  version: '1'
  description: |
    The JSON API behind the web console.

    - GET and DELETE take their parameters in the query, and POST and PUT in a JSON object. An unknown
      parameter is an error.
    - Every request other than GET needs the header `Content-Type: application/json`.
    - If the brokers enforce access control, log in with POST /session and send the cookie that it sets.
    - Times are milliseconds since the epoch. Null means that a value is unknown.
    - `warnings` in a successful response usually means that a server failed and the result is incomplete.
    - Every change takes `dryRun`, which returns its preview and changes nothing.
servers:
- url: /api/v1
paths:
  /:
    get:
      tags: [Session]
      summary: List the routes of this server
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [routes]
                properties:
                  routes: {type: array, items: {$ref: '#/components/schemas/Route'}}
        default: {$ref: '#/components/responses/Error'}
  /session:
    get:
      tags: [Session]
      summary: Show who is logged in
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [Session]
      summary: Log in and get a session cookie
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [user, password]
              properties:
                user: {type: string}
                password: {type: string}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Session]
      summary: Log out
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Session'}}}
        default: {$ref: '#/components/responses/Error'}
  /overview:
    get:
      tags: [Cluster]
      summary: Show the findings of mqadmin doctor, the topology, the disks, the limits and the versions
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [checkedMs, findings, nameServers, controllers, replicaGroups, disks, limits,
                  versions, warnings]
                properties:
                  checkedMs: {type: integer}
                  findings: {type: array, items: {$ref: '#/components/schemas/Finding'}}
                  nameServers: {type: array, items: {$ref: '#/components/schemas/NameServer'}}
                  controllers: {type: array, items: {$ref: '#/components/schemas/Controller'}}
                  replicaGroups: {type: array, items: {$ref: '#/components/schemas/ReplicaGroup'}}
                  disks: {type: array, items: {$ref: '#/components/schemas/Disk'}}
                  versions: {type: array, items: {$ref: '#/components/schemas/ServerVersion'}}
                  limits: {type: array, items: {$ref: '#/components/schemas/Limit'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /clusters:
    get:
      tags: [Cluster]
      summary: List the cluster names
      parameters:
      - {name: topic, in: query, schema: {type: string}, description: Omits the clusters that lack
          this topic.}
      - {name: group, in: query, schema: {type: string}, description: Omits the clusters that lack
          this group.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, warnings]
                properties:
                  items: {type: array, items: {type: string}}
                  total: {type: integer, description: Includes those that are omitted.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /permissions:
    get:
      tags: [Cluster]
      summary: List the actions that the brokers permit this user
      description: Without a topic, a group or a cluster, an action is listed if it is permitted on any.
        Those on offsets, popped messages and dead letters need the group.
        With Apache's brokers, all are listed.
      parameters:
      - {name: topic, in: query, schema: {type: string}}
      - {name: group, in: query, schema: {type: string}}
      - {name: cluster, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [actions, warnings]
                properties:
                  actions:
                    type: array
                    items: {type: string, enum: [browse, changeBroker, changeGroup, changeQuota, changeTopic,
                        deleteGroup, deleteTopic, discardDeadLetters, endTransaction, manageUsers, purgeTopic,
                        recall, release, readDeadLetters, resendDeadLetters, resetOffsets, send, viewCluster]}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /history:
    get:
      tags: [Cluster]
      summary: Get the samples of the last hour
      parameters:
      - {name: since, in: query, schema: {type: integer, minimum: 0}, description: Only samples after
          this time.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [samples, warnings]
                properties:
                  samples: {type: array, items: {$ref: '#/components/schemas/ClusterSample'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /quotas:
    get:
      tags: [Cluster]
      summary: List each limit of all quotas, on each master
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [kind, name, used, delayed, rejected]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/QuotaLimit'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /quotas/{kind}/{name}:
    parameters:
    - {name: kind, in: path, required: true, schema: {type: string}, description: 'topic, group, user
        or address'}
    - {name: name, in: path, required: true, schema: {type: string}}
    get:
      tags: [Cluster]
      summary: Show the quota of a topic, group, user or address
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/QuotaLimit'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    put:
      tags: [Cluster]
      summary: Change a quota
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                sendMessages: {type: string, description: 'Such as 500, 2k or unlimited.'}
                sendBytes: {type: string, description: Such as 10MiB or unlimited.}
                consumeMessages: {type: string}
                consumeBytes: {type: string}
                connections: {type: string}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /jobs:
    get:
      tags: [Cluster]
      summary: List the user's running and recent jobs, newest first
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Job'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /jobs/{job}:
    parameters:
    - {name: job, in: path, required: true, schema: {type: integer}}
    get:
      tags: [Cluster]
      summary: Show the progress of a job
      parameters:
      - {name: offset, in: query, schema: {type: integer, minimum: 0}, description: The index of the
          first outcome to return.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [state, description, progress, done, total, outcomes, result, warnings]
                properties:
                  state: {type: string, enum: [running, succeeded, failed, cancelled]}
                  description: {type: [string, 'null'], description: Null until the job is planned.}
                  progress: {type: string}
                  done: {type: integer}
                  total: {type: [integer, 'null']}
                  outcomes: {type: array, items: {$ref: '#/components/schemas/ResendOutcome'}}
                  result: {$ref: '#/components/schemas/JobResult'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Cluster]
      summary: Stop a job
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [warnings]
                properties:
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics:
    get:
      tags: [Topics]
      summary: List the topics
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [name, queues, messages, deadLetters,
            storedBytes, lag, inPerSecond, lastWriteMs]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {$ref: '#/components/parameters/namesOnly'}
      - {name: kind, in: query, schema: {type: string, enum: [application, retry, deadLetter, system,
            all]}, description: Default application.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/TopicRow'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Topics]
      summary: Show a topic
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [name, inPerSecond, inPerDay, storedBytes, brokers, queues, groups,
                  rejectedBy, warnings]
                properties:
                  name: {type: string}
                  inPerSecond: {type: number}
                  inPerDay: {type: [integer, 'null']}
                  storedBytes: {type: [integer, 'null'], description: An estimate for one copy.}
                  brokers: {type: array, items: {$ref: '#/components/schemas/TopicSettings'}}
                  queues: {type: array, items: {$ref: '#/components/schemas/TopicQueue'}}
                  groups: {type: array, items: {$ref: '#/components/schemas/TopicGroup'}}
                  rejectedBy: {type: array, items: {type: string}, description: The quotas that have
                      rejected a send in the last minute.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    put:
      tags: [Topics]
      summary: Create a topic, or change the given settings
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                queues: {type: integer, minimum: 1, description: Per broker.}
                perm: {type: integer, minimum: 0, maximum: 7, description: The sum of 4 (read) and
                    2 (write).}
                order: {type: boolean}
                attributes: {type: string, description: 'Changes, such as +reserve.time=24,-dedup.window.'}
                onlyCreate: {type: boolean, description: Fails with status 409 if the topic exists.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Topics]
      summary: Delete a topic
      parameters:
      - {$ref: '#/components/parameters/cluster'}
      - {$ref: '#/components/parameters/dryRun'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/history:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Topics]
      summary: Get the rates of a topic in the last hour
      parameters:
      - {name: since, in: query, schema: {type: integer, minimum: 0}, description: Only samples after
          this time.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [samples, warnings]
                properties:
                  samples: {type: array, items: {$ref: '#/components/schemas/TopicSample'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/lite-topics:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Topics]
      summary: List the lite topics of a parent topic, sorted by name
      description: Needs OrbitMQ's brokers.
      parameters:
      - {name: prefix, in: query, schema: {type: string}, description: Only names that start with it.}
      - {name: cursor, in: query, schema: {type: string}, description: From the previous response.}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 100}, description: Default 50.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, cursor, warnings]
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      additionalProperties: false
                      required: [liteTopic, brokerNames, messages, lastWriteMs]
                      properties:
                        liteTopic: {type: string}
                        brokerNames: {type: array, items: {type: string}}
                        messages: {type: integer, description: 0 if all have expired.}
                        lastWriteMs: {type: [integer, 'null']}
                  cursor: {type: [string, 'null'], description: Null on the last page.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/purge:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    post:
      tags: [Topics]
      summary: Delete all messages of a topic
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/producers:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Topics]
      summary: List the senders of the newest 200 messages
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, scanned, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Producer'}}
                  scanned: {type: integer}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/messages:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Messages]
      summary: Browse a topic without consuming
      parameters:
      - {name: start, in: query, schema: {type: string, enum: [newest, oldest, time, offset, tail]},
        description: 'Default newest, which goes backwards. With tail, repeat the request with its
          cursor.'}
      - {name: time, in: query, schema: {type: integer, minimum: 0}, description: For start=time.}
      - {name: offset, in: query, schema: {type: integer, minimum: 0}, description: For start=offset.}
      - {name: backwards, in: query, schema: {type: boolean}, description: 'Reads the messages before the
          start, newest first. The default is true only for start=newest.'}
      - {name: liteTopic, in: query, schema: {type: string}, description: 'Reads only this lite topic, to
          which offset then refers. It excludes queueId.'}
      - {name: brokerName, in: query, schema: {type: string}}
      - {name: queueId, in: query, schema: {type: integer, minimum: 0}}
      - {name: tag, in: query, schema: {type: string}, description: 'A tag expression, such as a ||
          b.'}
      - {name: sql, in: query, schema: {type: string}, description: An SQL92 filter. It excludes tag.}
      - {name: body, in: query, schema: {type: string}, description: 'Text that the body must contain,
          ignoring the case of ASCII letters.'}
      - {name: cursor, in: query, schema: {type: string}, description: 'From the previous response,
          with the same other parameters.'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, cursor, more, scanned, remaining, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/MessageSummary'}}
                  cursor: {type: string}
                  more: {type: boolean, description: A page can be short or empty although more follow.}
                  scanned: {type: integer}
                  remaining: {type: integer, description: The number of messages that are left to scan.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [Messages]
      summary: Send a message
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [body]
              properties:
                body: {type: string}
                base64: {type: boolean, description: Whether the body is in Base64.}
                liteTopic: {type: string, description: A lite topic of this parent. It excludes delayMs.}
                tag: {type: string}
                keys: {type: string, description: Separated by spaces.}
                properties: {type: object, additionalProperties: {type: string}}
                delayMs: {type: integer, minimum: 1}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [dryRun, description, command, steps, warnings]
                properties:
                  dryRun: {type: boolean}
                  description: {type: string, description: Completes the sentence "This will ...".}
                  command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
                  steps: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}}
                  id: {type: string}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/search:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Messages]
      summary: Find messages by id, offset id or key
      parameters:
      - {name: q, in: query, required: true, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/MessageSummary'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /search:
    get:
      tags: [Messages]
      summary: Find a message of any topic by its offset id
      parameters:
      - {name: q, in: query, required: true, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/MessageSummary'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/messages/{brokerName}/{queueId}/{offset}:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    - {name: brokerName, in: path, required: true, schema: {type: string}, description: The name of
        a replica group.}
    - {name: queueId, in: path, required: true, schema: {type: integer}}
    - {name: offset, in: path, required: true, schema: {type: integer}}
    get:
      tags: [Messages]
      summary: Show a message
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Message'}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/messages/{brokerName}/{queueId}/{offset}/deliveries:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    - {name: brokerName, in: path, required: true, schema: {type: string}, description: The name of
        a replica group.}
    - {name: queueId, in: path, required: true, schema: {type: integer}}
    - {name: offset, in: path, required: true, schema: {type: integer}}
    get:
      tags: [Messages]
      summary: Show the state of a message in each group
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Delivery'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/messages/{brokerName}/{queueId}/{offset}/resend:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    - {name: brokerName, in: path, required: true, schema: {type: string}, description: The name of
        a replica group.}
    - {name: queueId, in: path, required: true, schema: {type: integer}}
    - {name: offset, in: path, required: true, schema: {type: integer}}
    post:
      tags: [Messages]
      summary: Send a copy of a message to its topic
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [dryRun, description, command, steps, warnings]
                properties:
                  dryRun: {type: boolean}
                  description: {type: string, description: Completes the sentence "This will ...".}
                  command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
                  steps: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}}
                  id: {type: string}
        default: {$ref: '#/components/responses/Error'}
  /trace:
    get:
      tags: [Messages]
      summary: Get the trace records of a message
      parameters:
      - {name: id, in: query, required: true, schema: {type: string}}
      - {name: traceTopic, in: query, schema: {type: string}, description: Default RMQ_SYS_TRACE_TOPIC.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/TraceEvent'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /groups:
    get:
      tags: [Groups]
      summary: List the consumer groups
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [name, members, topics, outPerSecond,
            lag, lagAgeMs, state]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {$ref: '#/components/parameters/namesOnly'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/GroupRow'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [Groups]
      summary: Diagnose a group, like mqadmin why
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [group, state, diagnosis, remedy, throttledBy, filters, members, lag, ready,
                  inFlight, retries, scheduledRetries, deadLetters, deletedUnread, okPerSecond,
                  failedPerSecond, lastPullMs, lastCommitMs, slowestQueue, queues, connections, warnings]
                properties:
                  group: {type: string}
                  state: {type: string}
                  diagnosis: {type: string}
                  remedy: {type: string}
                  throttledBy: {type: array, items: {type: string}}
                  filters: {type: array, items: {type: string}}
                  members: {type: integer}
                  lag: {type: integer}
                  ready: {type: integer}
                  inFlight: {type: integer}
                  retries: {type: integer, description: Retries that are due. They are part of the lag.}
                  scheduledRetries: {type: integer, description: Retries that are not due yet.}
                  deadLetters: {type: [integer, 'null'], description: Neither resent nor discarded.}
                  failureReason: {type: string, description: Of the latest of those dead letters.}
                  failureConsumer: {type: string, description: The client id that reported that failure.}
                  deletedUnread: {type: integer}
                  okPerSecond: {type: number}
                  failedPerSecond: {type: number}
                  lastPullMs: {type: [integer, 'null']}
                  lastCommitMs: {type: [integer, 'null']}
                  slowestQueue: {type: [string, 'null']}
                  uncommitted: {type: integer, description: Open transactions in the topics of the group.}
                  timersPending: {type: integer}
                  lite: {$ref: '#/components/schemas/LiteGroup'}
                  timerFindings: {type: array, items: {$ref: '#/components/schemas/Finding'}}
                  queues: {type: array, items: {$ref: '#/components/schemas/GroupQueue'}}
                  connections: {type: array, items: {$ref: '#/components/schemas/Member'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Groups]
      summary: Delete a group
      parameters:
      - {$ref: '#/components/parameters/cluster'}
      - {name: removeOffset, in: query, schema: {type: boolean}}
      - {$ref: '#/components/parameters/dryRun'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/history:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [Groups]
      summary: Get the lag of a group in the last hour
      parameters:
      - {name: since, in: query, schema: {type: integer, minimum: 0}, description: Only samples after
          this time.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [samples, warnings]
                properties:
                  samples: {type: array, items: {$ref: '#/components/schemas/GroupSample'}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/settings:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [Groups]
      summary: Show a group's settings
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [consumeEnable, consumeMessageOrderly, retryMaxTimes, warnings]
                properties:
                  consumeEnable: {type: boolean}
                  consumeMessageOrderly: {type: boolean}
                  retryMaxTimes: {type: integer}
                  attributes: {type: object, additionalProperties: {type: string}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    put:
      tags: [Groups]
      summary: Create a group, or change the given settings
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                consumeEnable: {type: boolean}
                consumeMessageOrderly: {type: boolean}
                retryMaxTimes: {type: integer, minimum: 0}
                attributes: {type: string, description: 'Changes, such as +lite.bind.topic=chat.'}
                onlyCreate: {type: boolean, description: Fails with status 409 if the group exists.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/reset:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    post:
      tags: [Groups]
      summary: Reset a group's offsets in a topic
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [topic, to]
              properties:
                topic: {type: string}
                to: {type: string, enum: [oldest, newest, time]}
                time: {type: integer, minimum: 0, description: For to=time.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [dryRun, description, command, steps, warnings, queues]
                properties:
                  dryRun: {type: boolean}
                  description: {type: string, description: Completes the sentence "This will ...".}
                  command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
                  steps: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}}
                  queues: {type: array, items: {$ref: '#/components/schemas/QueueReset'}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/in-flight:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [Groups]
      summary: List the oldest popped messages
      parameters:
      - {name: topic, in: query, schema: {type: string}}
      - {name: brokerName, in: query, schema: {type: string}}
      - {name: queueId, in: query, schema: {type: integer, minimum: 0}}
      - {$ref: '#/components/parameters/offset'}
      - {name: holder, in: query, schema: {type: string}, description: A client id or an address.}
      - {name: olderThanSeconds, in: query, schema: {type: integer, minimum: 0}}
      - {$ref: '#/components/parameters/cursor'}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000}, description: Default
          100.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, cursor, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/InFlightMessage'}}
                  total: {type: integer, description: The number of matches from the cursor on.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/in-flight/release:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    post:
      tags: [Groups]
      summary: Make popped messages available again
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                topic: {type: string}
                brokerName: {type: string}
                queueId: {type: integer, minimum: 0}
                offset: {type: integer, minimum: 0}
                holder: {type: string, description: A client id or an address.}
                olderThanSeconds: {type: integer, minimum: 0}
                limit: {type: integer, minimum: 1, maximum: 1000, description: Default 100.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [dryRun, description, command, steps, warnings]
                properties:
                  dryRun: {type: boolean}
                  description: {type: string, description: Completes the sentence "This will ...".}
                  command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
                  steps: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}}
                  released: {type: integer}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/dead-letters:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [Dead letters]
      summary: List dead letters, oldest first
      parameters:
      - {name: topic, in: query, schema: {type: string}}
      - {name: tag, in: query, schema: {type: string}, description: 'A tag expression, such as a ||
          b.'}
      - {name: sql, in: query, schema: {type: string}, description: An SQL92 filter. It excludes tag.}
      - {name: pending, in: query, schema: {type: boolean}, description: Only those that have
          been neither resent nor discarded.}
      - {name: cursor, in: query, schema: {type: string}, description: 'From the previous response,
          with the same other parameters.'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, cursor, total, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/DeadLetter'}}
                  cursor: {type: [string, 'null'], description: Null at the end.}
                  total: {type: integer, description: Regardless of the filters.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/dead-letters/export:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [Dead letters]
      summary: List dead letters in the format of mqadmin deadLetters --json
      parameters:
      - {name: topic, in: query, schema: {type: string}}
      - {name: tag, in: query, schema: {type: string}, description: 'A tag expression, such as a ||
          b.'}
      - {name: sql, in: query, schema: {type: string}, description: An SQL92 filter. It excludes tag.}
      - {name: pending, in: query, schema: {type: boolean}}
      - {name: cursor, in: query, schema: {type: string}, description: 'From the previous response,
          with the same other parameters.'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, cursor, total, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/ExportedDeadLetter'}}
                  cursor: {type: [string, 'null']}
                  total: {type: integer}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/dead-letters/resend:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    post:
      tags: [Dead letters]
      summary: Resend dead letters to their group
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                topic: {type: string}
                tag: {type: string, description: 'A tag expression, such as a || b.'}
                sql: {type: string, description: An SQL92 filter. It excludes tag.}
                ids: {type: array, items: {type: string}, description: Message ids or offset ids.}
                rate: {type: integer, minimum: 1, maximum: 100000, description: 'Messages per second,
                    by default 100.'}
                again: {type: boolean, description: 'Also those that have been resent, and with ids,
                    discarded ones.'}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: The preview
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        '202':
          description: The job has started
          content: {application/json: {schema: {$ref: '#/components/schemas/StartedJob'}}}
        default: {$ref: '#/components/responses/Error'}
  /groups/{group}/dead-letters/discard:
    parameters:
    - {name: group, in: path, required: true, schema: {type: string}}
    post:
      tags: [Dead letters]
      summary: Mark pending dead letters as discarded
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                topic: {type: string}
                tag: {type: string, description: 'A tag expression, such as a || b.'}
                sql: {type: string, description: An SQL92 filter. It excludes tag.}
                ids: {type: array, items: {type: string}, description: Message ids or offset ids.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: The preview
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        '202':
          description: The job has started
          content: {application/json: {schema: {$ref: '#/components/schemas/StartedJob'}}}
        default: {$ref: '#/components/responses/Error'}
  /timers:
    get:
      tags: [Timers and transactions]
      summary: Count the pending timer messages by topic
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [topic, pending]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/TimerCount'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/timers:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      tags: [Timers and transactions]
      summary: List pending timer messages by due time
      parameters:
      - {name: from, in: query, schema: {type: integer, minimum: 0}}
      - {$ref: '#/components/parameters/cursor'}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000}, description: Default
          50.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, more, cursor, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Timer'}}
                  more: {type: boolean}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/timers/recall:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    post:
      tags: [Timers and transactions]
      summary: Cancel a timer message
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [handle]
              properties:
                handle: {type: string}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}/pending/{broker}/{commitLogOffset}:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string}}
    - {name: broker, in: path, required: true, schema: {type: string}, description: The name of a replica
        group or the address of one of its brokers.}
    - {name: commitLogOffset, in: path, required: true, schema: {type: integer}}
    get:
      tags: [Timers and transactions]
      summary: Show the message of a timer or a transaction
      parameters:
      - {name: id, in: query, schema: {type: string}, description: Required unless the message has no id.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Message'}}}
        default: {$ref: '#/components/responses/Error'}
  /transactions:
    get:
      tags: [Timers and transactions]
      summary: List open transactions
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [ageMs, topic, producerGroup, checks]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {name: producerGroup, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Transaction'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /transactions/end:
    post:
      tags: [Timers and transactions]
      summary: Commit or roll back a transaction
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [broker, id, outcome]
              properties:
                broker: {type: string}
                id: {type: string}
                outcome: {type: string, enum: [commit, rollback]}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /brokers:
    get:
      tags: [Brokers]
      summary: List the brokers
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [address, brokerName, role, inPerSecond,
            outPerSecond, diskUsedRatio, startedMs, state]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Broker'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /brokers/{broker}/settings:
    parameters:
    - {name: broker, in: path, required: true, schema: {type: string}, description: 'host:port'}
    get:
      tags: [Brokers]
      summary: List a broker's settings
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [key]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {name: changed, in: query, schema: {type: boolean}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Setting'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /brokers/{broker}/settings/{key}:
    parameters:
    - {name: broker, in: path, required: true, schema: {type: string}, description: 'host:port'}
    - {name: key, in: path, required: true, schema: {type: string}}
    put:
      tags: [Brokers]
      summary: Change a setting on all replicas of the broker
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [value]
              properties:
                value: {type: string}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /brokers/{broker}/archive:
    parameters:
    - {name: broker, in: path, required: true, schema: {type: string}, description: 'host:port'}
    get:
      tags: [Brokers]
      summary: Show a broker's tiered storage
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [state, directory, bytes, lagBytes, lagMs, gapBytes, lastGapMs, laterBytes, errors,
                  topicCount, topics, warnings]
                properties:
                  state: {type: string, enum: ['off', waitingForFormatLevel, starting, 'on', paused,
                    noUrl]}
                  directory: {type: [string, 'null']}
                  bytes: {type: integer}
                  lagBytes: {type: integer, description: Full segments that await their upload.}
                  lagMs: {type: integer}
                  gapBytes: {type: integer, description: Segments that were deleted before their upload.}
                  lastGapMs: {type: [integer, 'null']}
                  laterBytes: {type: integer, description: Yet to be appended again after a restore.}
                  errors:
                    type: array
                    items:
                      type: object
                      additionalProperties: false
                      required: [operation, count, current]
                      properties:
                        operation: {type: string}
                        count: {type: integer, description: Since the broker started.}
                        current: {type: [string, 'null'], description: Null if the operation works again.}
                  topicCount: {type: integer}
                  topics:
                    type: array
                    description: The 20 largest.
                    items:
                      type: object
                      additionalProperties: false
                      required: [topic, messages, bytes, oldestMessageMs]
                      properties:
                        topic: {type: string}
                        messages: {type: integer}
                        bytes: {type: integer}
                        oldestMessageMs: {type: [integer, 'null']}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /brokers/{broker}/connections:
    parameters:
    - {name: broker, in: path, required: true, schema: {type: string}, description: 'host:port'}
    get:
      tags: [Brokers]
      summary: List a broker's producers and consumers
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [clientId, address, role, group]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/Connection'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /replica-groups/{brokerName}/hand-over:
    parameters:
    - {name: brokerName, in: path, required: true, schema: {type: string}, description: The name of
        a replica group.}
    post:
      tags: [Brokers]
      summary: Make an in-sync slave the master
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [broker]
              properties:
                broker: {type: string, description: The address of the new master.}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /replica-groups/{brokerName}/drain:
    parameters:
    - {name: brokerName, in: path, required: true, schema: {type: string}, description: The name of
        a replica group.}
    get:
      tags: [Brokers]
      summary: Show what would be unavailable if the replica group stopped now
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [remaining, obstacles, warnings]
                properties:
                  remaining: {type: array, items: {$ref: '#/components/schemas/DrainItem'}}
                  obstacles: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [Brokers]
      summary: Stop writes, and report whether the replica group is safe to stop
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                wait: {type: boolean, description: Continue until it is.}
                quietSeconds: {type: integer, minimum: 1, maximum: 86400, description: 'How long no
                    message may arrive, by default 35.'}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: The preview
          content: {application/json: {schema: {$ref: '#/components/schemas/DrainResult'}}}
        '202':
          description: The job has started
          content: {application/json: {schema: {$ref: '#/components/schemas/StartedJob'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Brokers]
      summary: Resume writes, which ends a running drain
      parameters:
      - {$ref: '#/components/parameters/dryRun'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /users:
    get:
      tags: [Security]
      summary: List the users
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [name, type, status]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {$ref: '#/components/parameters/cluster'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/User'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [Security]
      summary: Create a user
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [user, password]
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                user: {type: string}
                password: {type: string}
                type: {type: string, enum: [Normal, Super]}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /users/{user}:
    parameters:
    - {name: user, in: path, required: true, schema: {type: string}}
    put:
      tags: [Security]
      summary: Change a user
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                password: {type: string}
                type: {type: string, enum: [Normal, Super]}
                status: {type: string, enum: [enable, disable]}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Security]
      summary: Delete a user
      parameters:
      - {$ref: '#/components/parameters/cluster'}
      - {$ref: '#/components/parameters/dryRun'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /acls:
    get:
      tags: [Security]
      summary: List the entries of all ACLs
      parameters:
      - {$ref: '#/components/parameters/q'}
      - {name: sort, in: query, schema: {type: string, enum: [user, resource, decision]}}
      - {$ref: '#/components/parameters/order'}
      - {$ref: '#/components/parameters/cursor'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {$ref: '#/components/parameters/cluster'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, total, offset, cursor, previous, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/AclEntry'}}
                  total: {type: integer, description: The number of matches.}
                  offset: {type: integer, description: The number of matches before this page.}
                  cursor: {$ref: '#/components/schemas/NextCursor'}
                  previous: {$ref: '#/components/schemas/PreviousCursor'}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /users/{user}/acl:
    parameters:
    - {name: user, in: path, required: true, schema: {type: string}}
    put:
      tags: [Security]
      summary: Add or replace the entry for a resource
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [resource, actions, decision]
              properties:
                cluster: {type: string, description: Required if the NameServers know several clusters.}
                resource: {type: string, description: 'Such as Topic:orders*.'}
                actions: {type: array, items: {type: string}}
                decision: {type: string, enum: [Allow, Deny]}
                sourceIps: {type: array, items: {type: string}}
                policyType: {type: string, enum: [Custom, Default]}
                dryRun: {type: boolean, description: Only preview the change.}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      tags: [Security]
      summary: Delete the entry for a resource
      parameters:
      - {$ref: '#/components/parameters/cluster'}
      - {name: resource, in: query, required: true, schema: {type: string}}
      - {name: policyType, in: query, schema: {type: string, enum: [Custom, Default]}}
      - {$ref: '#/components/parameters/dryRun'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Change'}}}
        default: {$ref: '#/components/responses/Error'}
  /audit:
    get:
      tags: [Security]
      summary: Read the audit logs of all brokers and controllers, newest first
      parameters:
      - {name: q, in: query, schema: {type: string}}
      - {name: cursor, in: query, schema: {type: string}, description: From the previous response.}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, cursor, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/AuditEvent'}}
                  cursor: {type: [string, 'null'], description: Null at the end.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /brokers/{broker}/audit:
    parameters:
    - {name: broker, in: path, required: true, schema: {type: string}, description: 'host:port'}
    get:
      tags: [Security]
      summary: Read a broker's audit log, newest first
      parameters:
      - {name: q, in: query, schema: {type: string}}
      - {name: cursor, in: query, schema: {type: integer, minimum: 0}, description: From the previous
          response.}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [items, cursor, warnings]
                properties:
                  items: {type: array, items: {$ref: '#/components/schemas/AuditEvent'}}
                  cursor: {type: [string, 'null'], description: Null at the end.}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
components:
  parameters:
    q: {name: q, in: query, schema: {type: string}, description: 'Text to search for, ignoring case.'}
    order: {name: order, in: query, schema: {type: string, enum: [asc, desc]}}
    cursor: {name: cursor, in: query, schema: {type: string}, description: 'From an earlier response, with the
        same sort and order. Unlike an offset, it skips and repeats no row when others come and go.'}
    namesOnly: {name: namesOnly, in: query, schema: {type: boolean}, description: 'Leaves all but the names
        unknown, which is faster. It needs sort=name.'}
    offset: {name: offset, in: query, schema: {type: integer, minimum: 0}}
    limit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 500}, description: Default
        50.}
    cluster: {name: cluster, in: query, schema: {type: string}, description: Required if the NameServers
        know several clusters.}
    dryRun: {name: dryRun, in: query, schema: {type: boolean}, description: Only preview the change.}
  responses:
    Error:
      description: 400 for invalid input, 401 without a login, 403 if denied or read-only, 404 if
        not found, 409 for a conflict, 429 if rate limited, 501 if the brokers lack the feature, 502
        if a server failed, and 503 if one is unreachable. After 502 or 503, a change may have taken
        effect.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
  schemas:
    Error:
      type: object
      additionalProperties: false
      required: [error, warnings]
      properties:
        error: {type: string}
        warnings: {type: array, items: {type: string}}
    Session:
      type: object
      additionalProperties: false
      required: [user, loginRequired, readOnly, extensions]
      properties:
        user: {type: [string, 'null']}
        loginRequired: {type: boolean}
        readOnly: {type: boolean}
        extensions: {type: boolean, description: 'False if the brokers are Apache''s, which lack some
            features.'}
    Route:
      type: object
      additionalProperties: false
      required: [method, path, parameters]
      properties:
        method: {type: string}
        path: {type: string}
        parameters: {type: array, items: {type: string}}
    Change:
      type: object
      additionalProperties: false
      required: [dryRun, description, command, steps, warnings]
      properties:
        dryRun: {type: boolean}
        description: {type: string, description: Completes the sentence "This will ...".}
        command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
        steps: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
    NextCursor: {type: [string, 'null'], description: For the next page. Null on the last one.}
    PreviousCursor: {type: [string, 'null'], description: For the previous page. Null if that is the first one.}
    Job:
      type: object
      additionalProperties: false
      required: [job, path, startedMs, state, description, progress, done, total, result]
      properties:
        job: {type: integer}
        path: {type: string, description: Of the request that started it.}
        startedMs: {type: integer}
        state: {type: string, enum: [running, succeeded, failed, cancelled]}
        description: {type: [string, 'null'], description: Null until the job is planned.}
        progress: {type: string}
        done: {type: integer}
        total: {type: [integer, 'null']}
        result: {$ref: '#/components/schemas/JobResult'}
    JobResult:
      oneOf:
      - {type: 'null'}
      - {$ref: '#/components/schemas/ResendResult'}
      - {$ref: '#/components/schemas/DiscardResult'}
      - {$ref: '#/components/schemas/DrainResult'}
      - {$ref: '#/components/schemas/Error'}
    StartedJob:
      type: object
      additionalProperties: false
      required: [job]
      properties:
        job: {type: integer, description: 'The id for /jobs/{job}.'}
    Finding:
      type: object
      additionalProperties: false
      required: [severity, where, finding, remedy]
      properties:
        severity: {type: string, enum: [hint, warning, error]}
        where: {type: string}
        finding: {type: string}
        remedy: {type: string}
    ServerVersion:
      type: object
      additionalProperties: false
      required: [kind, name, address, release, formatLevel, formatLevelMin, formatLevelMax, problem]
      properties:
        kind: {type: string, enum: [namesrv, controller, broker]}
        name: {type: [string, 'null']}
        address: {type: string}
        release: {type: [string, 'null'], description: Null for Apache's servers and without a response.}
        formatLevel: {type: [integer, 'null'], description: The active level. NameServers have none.}
        formatLevelMin: {type: [integer, 'null']}
        formatLevelMax: {type: [integer, 'null']}
        problem: {type: [string, 'null']}
    NameServer:
      type: object
      additionalProperties: false
      required: [address, problem]
      properties:
        address: {type: string}
        problem: {type: [string, 'null']}
    Controller:
      type: object
      additionalProperties: false
      required: [name, address, state, term, votes, problem]
      properties:
        name: {type: string}
        address: {type: string}
        state: {type: string, enum: [leader, follower, down]}
        term: {type: [integer, 'null']}
        votes: {type: boolean}
        problem: {type: [string, 'null']}
    ReplicaGroup:
      type: object
      additionalProperties: false
      required: [name, cluster, epoch, readOnly, replicas]
      properties:
        name: {type: string}
        cluster: {type: string}
        epoch: {type: [integer, 'null'], description: Null without controllers.}
        readOnly: {type: boolean, description: True while it is drained.}
        replicas: {type: array, items: {$ref: '#/components/schemas/Replica'}}
    ReplicaState: {type: string, enum: [healthy, unknown, outOfSync, failing, disconnected, down]}
    Replica:
      type: object
      additionalProperties: false
      required: [address, master, state, lagBytes, problem]
      properties:
        address: {type: string}
        master: {type: boolean}
        state: {$ref: '#/components/schemas/ReplicaState'}
        lagBytes: {type: [integer, 'null']}
        problem: {type: [string, 'null']}
    Disk:
      type: object
      additionalProperties: false
      required: [brokerName, address, usedRatio, capacity]
      properties:
        brokerName: {type: string}
        address: {type: string}
        usedRatio: {type: number}
        capacity: {type: string, description: As the broker reports it.}
    Limit:
      type: object
      additionalProperties: false
      required: [name, where, used, capacity, warning, largestHolders, percent, rejected, option]
      properties:
        name: {type: string}
        where: {type: string, description: The server that is closest to this limit.}
        used: {type: integer}
        capacity: {type: integer}
        warning: {type: boolean}
        largestHolders:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, used]
            properties: {name: {type: string}, used: {type: integer}}
        percent: {type: integer}
        rejected: {type: integer}
        option: {type: string, description: The setting that changes the limit.}
    ClusterSample:
      type: object
      additionalProperties: false
      required: [timeMs, inPerSecond, outPerSecond, storeLatencyP99Ms, lag, partial]
      properties:
        timeMs: {type: integer}
        inPerSecond: {type: [number, 'null']}
        outPerSecond: {type: [number, 'null']}
        storeLatencyP99Ms: {type: [number, 'null'], description: That of the slowest master.}
        lag: {type: [integer, 'null']}
        partial: {type: boolean, description: The metrics of a master of that time are missing.}
    TopicSample:
      type: object
      additionalProperties: false
      required: [timeMs, inPerSecond, outPerSecond, partial]
      properties:
        timeMs: {type: integer}
        inPerSecond: {type: [number, 'null']}
        outPerSecond: {type: [number, 'null'], description: Needs Get on the cluster.}
        partial: {type: boolean, description: The metrics of a master of that time are missing.}
    GroupSample:
      type: object
      additionalProperties: false
      required: [timeMs, lag, queues, partial]
      properties:
        timeMs: {type: integer}
        lag: {type: [integer, 'null']}
        queues: {type: object, additionalProperties: {type: integer}, description: 'The lag of the
            eight queues with the most, by topic/broker/queue.'}
        partial: {type: boolean, description: The metrics of a master of that time are missing.}
    QuotaLimit:
      type: object
      additionalProperties: false
      required: [broker, limit, capacity, used, kind, name, delayed, rejected, inherited]
      properties:
        broker: {type: string}
        limit: {type: string}
        capacity: {type: integer}
        used: {type: integer}
        kind: {type: string}
        name: {type: string}
        delayed: {type: integer}
        rejected: {type: integer}
        inherited: {type: boolean, description: Whether this is the default quota.}
    TopicRow:
      type: object
      additionalProperties: false
      required: [name, queues, messages, deadLetters, storedBytes, lag, inPerSecond, lastWriteMs]
      properties:
        name: {type: string}
        queues: {type: [integer, 'null']}
        messages: {type: [integer, 'null']}
        deadLetters: {type: [integer, 'null'], description: 'In a dead-letter topic, the messages that were
            neither resent nor discarded.'}
        storedBytes: {type: [integer, 'null'], description: An estimate for one copy.}
        lag: {type: [integer, 'null'], description: The largest of any group. Null without a group.}
        inPerSecond: {type: [number, 'null']}
        lastWriteMs: {type: [integer, 'null']}
    TopicSettings:
      type: object
      additionalProperties: false
      required: [brokerName, cluster, readQueues, writeQueues, perm, order, retentionHours, archived,
        attributes]
      properties:
        brokerName: {type: string}
        cluster: {type: string}
        readQueues: {type: integer}
        writeQueues: {type: integer}
        perm: {type: integer}
        order: {type: boolean}
        retentionHours: {type: [integer, 'null']}
        archived:
          type: [object, 'null']
          description: The topic's messages in tiered storage.
          additionalProperties: false
          required: [topic, messages, bytes, oldestMessageMs]
          properties:
            topic: {type: string}
            messages: {type: integer}
            bytes: {type: integer}
            oldestMessageMs: {type: [integer, 'null']}
        attributes: {type: object, additionalProperties: {type: string}}
    TopicQueue:
      type: object
      additionalProperties: false
      required: [brokerName, queueId, minOffset, maxOffset, lastWriteMs]
      properties:
        brokerName: {type: string}
        queueId: {type: integer}
        minOffset: {type: integer}
        maxOffset: {type: integer}
        lastWriteMs: {type: [integer, 'null']}
    TopicGroup:
      type: object
      additionalProperties: false
      required: [name, outPerSecond, lag, outPerDay]
      properties:
        name: {type: string}
        outPerSecond: {type: [number, 'null']}
        lag: {type: [integer, 'null']}
        outPerDay: {type: [integer, 'null']}
    Producer:
      type: object
      additionalProperties: false
      required: [address, messages, lastSendMs]
      properties:
        address: {type: string}
        messages: {type: integer}
        lastSendMs: {type: integer}
    Message:
      type: object
      additionalProperties: false
      required: [msgId, offsetMsgId, topic, brokerName, queueId, queueOffset, commitLogOffset,
        reconsumeTimes, bornTimestamp, storeTimestamp, bornHost, storeHost, sysFlag, bodyBytes,
        compressed, properties, userProperties, bodyBase64, warnings]
      properties:
        msgId: {type: string}
        offsetMsgId: {type: string}
        topic: {type: string}
        brokerName: {type: string}
        queueId: {type: integer}
        queueOffset: {type: integer}
        commitLogOffset: {type: integer}
        reconsumeTimes: {type: integer}
        bornTimestamp: {type: integer}
        storeTimestamp: {type: integer}
        bornHost: {type: string}
        storeHost: {type: string}
        sysFlag: {type: integer}
        bodyBytes: {type: integer}
        compressed: {type: boolean, description: Whether the body is too large to decompress
            or corrupt.}
        properties: {type: object, additionalProperties: {type: string}}
        userProperties: {type: object, additionalProperties: {type: string}, description: Those
            that a copy keeps.}
        bodyBase64: {type: string, description: 'The first 512 KiB, decompressed.'}
        warnings: {type: array, items: {type: string}}
    MessageSummary:
      type: object
      additionalProperties: false
      required: [topic, brokerName, queueId, queueOffset, msgId, storeTimestamp, bornHost, tag, keys,
        bodyBytes, compressed, bodyStart, liteTopic, liteOffset]
      properties:
        topic: {type: string}
        brokerName: {type: string}
        queueId: {type: integer}
        queueOffset: {type: integer}
        msgId: {type: string}
        storeTimestamp: {type: integer}
        bornHost: {type: string}
        tag: {type: string}
        keys: {type: string}
        bodyBytes: {type: integer}
        compressed: {type: boolean, description: Whether the body is too large to decompress or corrupt.}
        bodyStart: {type: [string, 'null'], description: 'The first 300 bytes, or null if they are
            not text.'}
        liteTopic: {type: [string, 'null']}
        liteOffset: {type: [integer, 'null'], description: The offset in the lite topic.}
    Delivery:
      type: object
      additionalProperties: false
      required: [group, state]
      properties:
        group: {type: string}
        state: {type: string, enum: [waiting, inFlight, committed, deadLetter, unknown]}
    TraceEvent:
      type: object
      additionalProperties: false
      required: [kind, group, host, timeMs, durationMs, success]
      properties:
        kind: {type: string, enum: [sent, received, consumed, transactionEnded, recalled]}
        group: {type: string}
        host: {type: string}
        timeMs: {type: [integer, 'null']}
        durationMs: {type: integer}
        success: {type: boolean}
    GroupRow:
      type: object
      additionalProperties: false
      required: [name, members, topics, outPerSecond, lag, lagAgeMs, state]
      properties:
        name: {type: string}
        members: {type: [integer, 'null']}
        topics: {type: [integer, 'null']}
        outPerSecond: {type: [number, 'null']}
        lag: {type: [integer, 'null']}
        lagAgeMs: {type: [integer, 'null'], description: The age of the oldest unconsumed message.}
        state: {type: string, description: As in mqadmin why.}
    LiteGroup:
      type: object
      description: Only for a lite group. Its queues have the id -1, and sum up the lite topics of a broker.
      additionalProperties: false
      required: [parentTopic, lag, oldestMs, laggingTopics, blockedTopics, unsubscribedMessages,
        unclaimedMessages, largest, oldest]
      properties:
        parentTopic: {type: string}
        lag: {type: integer}
        oldestMs: {type: [integer, 'null']}
        laggingTopics: {type: integer}
        blockedTopics: {type: integer}
        unsubscribedMessages: {type: integer, description: The lag in lite topics without a subscriber.}
        unclaimedMessages: {type: integer, description: Messages that are part of no lite group's lag.}
        largest: {type: array, items: {$ref: '#/components/schemas/LiteTopic'}}
        oldest: {type: array, items: {$ref: '#/components/schemas/LiteTopic'}}
    LiteTopic:
      type: object
      additionalProperties: false
      required: [liteTopic, brokerName, lag, oldestMs, state]
      properties:
        liteTopic: {type: string}
        brokerName: {type: string}
        lag: {type: integer}
        oldestMs: {type: [integer, 'null']}
        state: {type: string, enum: [ready, blocked, noSubscriber]}
    GroupQueue:
      type: object
      additionalProperties: false
      required: [topic, brokerName, queueId, maxOffset, lag, inFlight, oldestAgeMs, lastCommitMs, lastPullMs,
        popped, owner]
      properties:
        topic: {type: string}
        brokerName: {type: string}
        queueId: {type: integer}
        maxOffset: {type: integer}
        lag: {type: integer}
        inFlight: {type: integer}
        oldestAgeMs: {type: [integer, 'null']}
        lastCommitMs: {type: [integer, 'null']}
        lastPullMs: {type: [integer, 'null']}
        popped: {type: boolean}
        owner: {type: [string, 'null']}
    Member:
      type: object
      additionalProperties: false
      required: [clientId, address, language, version]
      properties:
        clientId: {type: string}
        address: {type: string}
        language: {type: string}
        version: {type: string}
    QueueReset:
      type: object
      additionalProperties: false
      required: [brokerName, queueId, maxOffset, before, after]
      properties:
        brokerName: {type: string}
        queueId: {type: integer}
        maxOffset: {type: integer}
        before: {type: integer}
        after: {type: integer}
    InFlightMessage:
      type: object
      additionalProperties: false
      required: [topic, brokerName, queueId, offset, poppedMs, deadlineMs, holder, clientId, offsetMsgId,
        ordered]
      properties:
        topic: {type: string}
        brokerName: {type: string}
        queueId: {type: integer}
        offset: {type: integer}
        poppedMs: {type: [integer, 'null']}
        deadlineMs: {type: [integer, 'null']}
        holder: {type: [string, 'null'], description: The address of the consumer's connection.}
        clientId: {type: [string, 'null']}
        offsetMsgId: {type: [string, 'null']}
        ordered: {type: boolean}
    DeadLetter:
      type: object
      additionalProperties: false
      required: [msgId, offsetMsgId, topic, brokerName, queueOffset, tag, keys, reconsumeTimes,
        storeTimestamp, resentTimestamp, discardedTimestamp, failureReason, failureConsumer]
      properties:
        msgId: {type: string}
        offsetMsgId: {type: string}
        topic: {type: string, description: The original topic.}
        brokerName: {type: string}
        queueOffset: {type: integer}
        tag: {type: string}
        keys: {type: string}
        reconsumeTimes: {type: integer}
        storeTimestamp: {type: integer}
        resentTimestamp: {type: [integer, 'null']}
        discardedTimestamp: {type: [integer, 'null']}
        failureReason: {type: string, description: Empty if unknown.}
        failureConsumer: {type: string, description: A client id. Empty if unknown.}
    ExportedDeadLetter:
      type: object
      additionalProperties: false
      required: [msgId, offsetMsgId, topic, brokerName, queueOffset, bornTimestamp, bornHost, storeTimestamp,
        resentTimestamp, discardedTimestamp, reconsumeTimes, failureReason, failureConsumer, flag, sysFlag,
        properties]
      properties:
        msgId: {type: string}
        offsetMsgId: {type: string}
        topic: {type: string}
        brokerName: {type: string}
        queueOffset: {type: integer}
        bornTimestamp: {type: integer}
        bornHost: {type: string}
        storeTimestamp: {type: integer}
        resentTimestamp: {type: [integer, 'null']}
        discardedTimestamp: {type: [integer, 'null']}
        failureReason: {type: string, description: Empty if unknown.}
        failureConsumer: {type: string, description: A client id. Empty if unknown.}
        reconsumeTimes: {type: integer}
        flag: {type: integer}
        sysFlag: {type: integer}
        properties: {type: object, additionalProperties: {type: string}}
        propertiesBase64: {type: string}
        body: {type: string}
        bodyBase64: {type: string}
        compressedBodyBase64: {type: string}
    ResendOutcome:
      type: object
      additionalProperties: false
      required: [msgId, brokerName, queueOffset, outcome, detail]
      properties:
        msgId: {type: string}
        brokerName: {type: string}
        queueOffset: {type: integer}
        outcome: {type: string, enum: [resent, alreadyResent, discarded, alreadyDiscarded, failed, unknown]}
        detail: {type: string}
    ResendResult:
      type: object
      additionalProperties: false
      required: [dryRun, description, command, steps, warnings, resent, alreadyResent, failed]
      properties:
        dryRun: {type: boolean}
        description: {type: string, description: Completes the sentence "This will ...".}
        command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
        steps: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
        resent: {type: integer}
        alreadyResent: {type: integer}
        failed: {type: integer}
        alreadyDiscarded: {type: integer}
    DiscardResult:
      type: object
      additionalProperties: false
      required: [dryRun, description, command, steps, warnings, discarded, alreadyResent,
        alreadyDiscarded, failed]
      properties:
        dryRun: {type: boolean}
        description: {type: string, description: Completes the sentence "This will ...".}
        command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
        steps: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
        discarded: {type: integer}
        alreadyResent: {type: integer}
        failed: {type: integer}
        alreadyDiscarded: {type: integer}
    DrainItem:
      type: object
      additionalProperties: false
      required: [kind, topic, group, messages, blocks]
      properties:
        kind: {type: string}
        topic: {type: string}
        group: {type: string}
        messages: {type: integer}
        blocks: {type: boolean}
    DrainResult:
      type: object
      additionalProperties: false
      required: [dryRun, description, command, steps, warnings, remaining, obstacles]
      properties:
        dryRun: {type: boolean}
        description: {type: string, description: Completes the sentence "This will ...".}
        command: {type: string, description: 'The equivalent mqadmin command, for Bash.'}
        steps: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
        remaining: {type: array, items: {$ref: '#/components/schemas/DrainItem'}}
        obstacles: {type: array, items: {type: string}}
        safeToStop: {type: boolean}
    TimerCount:
      type: object
      additionalProperties: false
      required: [topic, pending]
      properties:
        topic: {type: string}
        pending: {type: integer}
    Timer:
      type: object
      additionalProperties: false
      required: [msgId, dueMs, brokerName, tag, keys, recallHandle, commitLogOffset]
      properties:
        msgId: {type: string}
        dueMs: {type: integer}
        brokerName: {type: string}
        tag: {type: string}
        keys: {type: string}
        recallHandle: {type: string}
        commitLogOffset: {type: integer}
    Transaction:
      type: object
      additionalProperties: false
      required: [msgId, broker, topic, producerGroup, keys, ageMs, checks, lastResponse, commitLogOffset,
        storedMs]
      properties:
        msgId: {type: string}
        broker: {type: string}
        topic: {type: string}
        producerGroup: {type: string}
        keys: {type: string}
        ageMs: {type: integer}
        storedMs: {type: integer}
        checks: {type: integer}
        lastResponse: {type: string}
        commitLogOffset: {type: integer}
    Broker:
      type: object
      additionalProperties: false
      required: [address, brokerName, cluster, role, inPerSecond, outPerSecond, diskUsedRatio, startedMs,
        problem, brokerId, version, oldestMessageMs, state, lagBytes, readOnly, release]
      properties:
        address: {type: string}
        brokerName: {type: string}
        cluster: {type: string}
        role: {enum: [master, slave, null], description: Null if it is not registered.}
        state: {$ref: '#/components/schemas/ReplicaState'}
        lagBytes: {type: [integer, 'null']}
        readOnly: {type: boolean, description: True while its replica group is drained.}
        release: {type: [string, 'null'], description: Of OrbitMQ. Null if unknown or for Apache's broker.}
        inPerSecond: {type: [number, 'null']}
        outPerSecond: {type: [number, 'null']}
        diskUsedRatio: {type: [number, 'null']}
        startedMs: {type: [integer, 'null']}
        problem: {type: [string, 'null']}
        brokerId: {type: [integer, 'null']}
        version: {type: [string, 'null']}
        oldestMessageMs: {type: [integer, 'null']}
    Setting:
      type: object
      additionalProperties: false
      required: [key, value, changed, default, description, reloadable]
      properties:
        key: {type: string}
        value: {type: string}
        changed: {type: boolean, description: Whether it differs from the default.}
        default: {type: [string, 'null']}
        description: {type: [string, 'null']}
        reloadable: {type: [boolean, 'null']}
    Connection:
      type: object
      additionalProperties: false
      required: [clientId, address, role, group, internal, language, version]
      properties:
        clientId: {type: string}
        address: {type: string}
        role: {type: string, enum: [producer, consumer]}
        group: {type: string}
        internal: {type: boolean, description: The client has joined this group by itself. Listed last.}
        language: {type: string}
        version: {type: string}
    User:
      type: object
      additionalProperties: false
      required: [name, type, status]
      properties:
        name: {type: string}
        type: {type: string}
        status: {type: string}
    AclEntry:
      type: object
      additionalProperties: false
      required: [user, resource, actions, decision, sourceIps, policyType]
      properties:
        user: {type: string}
        resource: {type: string}
        actions: {type: array, items: {type: string}}
        decision: {type: string}
        sourceIps: {type: array, items: {type: string}}
        policyType: {type: string}
    AuditEvent:
      type: object
      additionalProperties: false
      required: [timeMs, broker, droppedBefore, user, address, request, action, resource, result, detail]
      properties:
        timeMs: {type: [integer, 'null']}
        broker: {type: string, description: The address of the broker that recorded it.}
        droppedBefore: {type: [integer, 'null']}
        user: {type: string}
        address: {type: string}
        request: {type: string}
        action: {type: string}
        resource: {type: string}
        result: {type: string}
        detail: {type: string}
