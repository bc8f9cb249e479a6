openapi: 3.1.0
info:
  title: duolog HTTP API
  version: "1"
  description: >-
    Any node that serves clients serves requests for the whole cluster, authorized as the caller.
    Group and user names are query parameters, because they may contain any characters.
servers:
  - url: /api/v1
security: [{}, {password: []}, {token: []}, {certificate: []}]
paths:
  /session:
    get:
      operationId: getSession
      tags: [session]
      summary: Describe the caller's session
      description: Requires no authentication.
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Session"}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: logIn
      tags: [session]
      summary: Log in and get a session cookie
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                user: {type: string}
                password: {type: string}
                token: {type: string, description: An OAuth token as an alternative to user and password}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Session"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: logOut
      tags: [session]
      summary: End the session
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /openapi.yaml:
    get:
      operationId: getOpenAPI
      tags: [session]
      summary: Get this file
      responses:
        "200": {description: OK, content: {application/yaml: {}}}
        default: {$ref: "#/components/responses/Error"}
  /overview:
    get:
      operationId: getOverview
      tags: [cluster]
      summary: Get a summary of the cluster
      description: Requires Describe on the cluster.
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Overview"}
        default: {$ref: "#/components/responses/Error"}
  /cluster:
    get:
      operationId: getCluster
      tags: [cluster]
      summary: "Describe nodes, shards and the metadata quorum"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
        default: {$ref: "#/components/responses/Error"}
  /nodes/{node}/drain:
    post:
      operationId: drainNode
      tags: [cluster]
      summary: Move a node's replicas and its vote to other nodes
      parameters:
        - {name: node, in: path, required: true, schema: {type: integer}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [partitions]
                properties:
                  partitions: {type: integer}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: cancelDrain
      tags: [cluster]
      summary: Cancel a drain and keep the replicas that have not moved yet
      parameters:
        - {name: node, in: path, required: true, schema: {type: integer}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [partitions]
                properties:
                  partitions: {type: integer}
        default: {$ref: "#/components/responses/Error"}
  /nodes/{node}:
    delete:
      operationId: removeNode
      tags: [cluster]
      summary: Unregister a permanently stopped node
      parameters:
        - {name: node, in: path, required: true, schema: {type: integer}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /quorum/voters/{node}:
    put:
      operationId: addVoter
      tags: [cluster]
      summary: Promote an observer to voter
      parameters:
        - {name: node, in: path, required: true, schema: {type: integer}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: removeVoter
      tags: [cluster]
      summary: Demote a voter to observer
      parameters:
        - {name: node, in: path, required: true, schema: {type: integer}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /upgrade:
    get:
      operationId: getUpgrade
      tags: [cluster]
      summary: Show the feature level and the state of an upgrade
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Upgrade"}
        default: {$ref: "#/components/responses/Error"}
  /upgrade/finalize:
    post:
      operationId: finalizeUpgrade
      tags: [cluster]
      summary: Raise the feature level, which rules out a rollback
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Upgrade"}
        default: {$ref: "#/components/responses/Error"}
  /settings:
    get:
      operationId: getSettings
      tags: [cluster]
      summary: List a node's settings
      parameters:
        - {name: node, in: query, schema: {type: integer}, description: Defaults to the node that serves the request}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Setting"}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: changeSettings
      tags: [cluster]
      summary: Change dynamic settings
      parameters:
        - {name: node, in: query, schema: {type: integer}}
        - {name: allNodes, in: query, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                set: {type: object, additionalProperties: {type: string}}
                unset: {type: array, items: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /clients:
    get:
      operationId: listClients
      tags: [cluster]
      summary: List the client connections of all nodes
      parameters:
        - {name: search, in: query, schema: {type: string}, description: Case-insensitive substring of the name}
        - {name: sort, in: query, schema: {type: string, enum: [name, address, since]}}
        - {name: desc, in: query, schema: {type: boolean}}
        - {name: offset, in: query, schema: {type: integer}}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [items, total, silent]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/Client"}}
                  total: {type: integer, description: Number of matching rows}
                  silent: {type: array, items: {type: integer}, description: Nodes that did not respond. Their statistics are missing}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: disconnectClient
      tags: [cluster]
      summary: Close a connection
      description: Requires Alter on the cluster. Most clients reconnect.
      parameters:
        - {name: node, in: query, required: true, schema: {type: integer}}
        - {name: address, in: query, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /clients/by-id:
    get:
      operationId: listClientIds
      tags: [cluster]
      summary: List the client connections of all nodes, grouped by client id
      parameters:
        - {name: search, in: query, schema: {type: string}, description: "Case-insensitive substring of the client id, a host, a principal or the software"}
        - {name: sort, in: query, schema: {type: string, enum: [name, count, since]}}
        - {name: desc, in: query, schema: {type: boolean}}
        - {name: offset, in: query, schema: {type: integer}}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [items, total, silent]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/ClientRow"}}
                  total: {type: integer, description: Number of matching rows}
                  silent: {type: array, items: {type: integer}, description: Nodes that did not respond. Their statistics are missing}
        default: {$ref: "#/components/responses/Error"}
  /topics:
    get:
      operationId: listTopics
      tags: [topics]
      summary: List topics
      parameters:
        - {name: search, in: query, schema: {type: string}, description: Case-insensitive substring of the name or the alias}
        - {name: sort, in: query, schema: {type: string, enum: [name, partitions, records, bytes, rate]}}
        - {name: desc, in: query, schema: {type: boolean}}
        - {name: offset, in: query, schema: {type: integer}}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
        - {name: internal, in: query, schema: {type: boolean}, description: Include internal topics}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [items, total, silent]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/TopicRow"}}
                  total: {type: integer, description: Number of matching rows}
                  silent: {type: array, items: {type: integer}, description: Nodes that did not respond. Their statistics are missing}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: createTopic
      tags: [topics]
      summary: Create a topic
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              properties:
                name: {type: string}
                partitions: {type: integer}
                configs: {type: object, additionalProperties: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Topic"}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}:
    get:
      operationId: getTopic
      tags: [topics]
      summary: Describe a topic and its partitions
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TopicDetails"}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: alterTopic
      tags: [topics]
      summary: Add partitions or change configs
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                partitions: {type: integer}
                set: {type: object, additionalProperties: {type: string}}
                unset: {type: array, items: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Topic"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteTopic
      tags: [topics]
      summary: Delete a topic
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/configs:
    get:
      operationId: getTopicConfigs
      tags: [topics]
      summary: List a topic's configs
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Config"}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/purge:
    post:
      operationId: purgeTopic
      tags: [topics]
      summary: Delete records and keep the topic
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: partition, in: query, schema: {type: integer}, description: Defaults to all partitions}
        - {name: before, in: query, schema: {type: integer, format: int64}, description: Only records below this offset. Requires partition}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/placement:
    get:
      operationId: getPartitionPlacements
      tags: [topics]
      summary: List the shard and the move of each partition
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/PartitionPlacement"}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/moves:
    post:
      operationId: movePartitions
      tags: [topics]
      summary: Start to move partitions to another shard
      description: Requires either shard or node. If one partition cannot move, none does.
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [partitions]
              properties:
                partitions: {type: array, items: {type: integer}}
                shard: {type: string}
                node: {type: integer, description: Selects a shard with this preferred leader}
                unpinned: {type: boolean, description: "Let the balancer move the partitions again. By default they are pinned"}
                confirmRocketMQ: {type: boolean, description: Deprecated; moves need no confirmation}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/PartitionPlacement"}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: cancelPartitionMoves
      tags: [topics]
      summary: Cancel partition moves
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: partition, in: query, schema: {type: integer}, description: Defaults to all moving partitions}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/PartitionPlacement"}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/pins:
    delete:
      operationId: unpinPartitions
      tags: [topics]
      summary: Let the balancer move partitions again
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: partition, in: query, schema: {type: integer}, description: Defaults to all partitions}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/PartitionPlacement"}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/messages:
    get:
      operationId: readMessages
      tags: [messages]
      summary: "Read, search or follow a topic"
      description: "At most one of from, offset, time, after, before, group, key and id selects the start position. By default the page has the newest messages. Messages are always sorted oldest first. One request scans at most about 50,000 records or 16 MiB."
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: from, in: query, schema: {type: string, enum: [earliest, latest]}}
        - {name: offset, in: query, schema: {type: integer, format: int64}, description: Requires partition}
        - {name: time, in: query, schema: {type: string, format: date-time}, description: Start at the first message stored at or after this time}
        - {name: since, in: query, schema: {type: string, format: date-time}, description: Only messages stored at or after this time}
        - {name: until, in: query, schema: {type: string, format: date-time}, description: Only messages stored before this time}
        - {name: after, in: query, schema: {type: string}, description: The next cursor of a previous page}
        - {name: before, in: query, schema: {type: string}, description: The previous cursor of a previous page}
        - {name: group, in: query, schema: {type: string}, description: Start at the committed offsets of this group}
        - {name: key, in: query, schema: {type: string}, description: Exact message key. Uses the index}
        - {name: id, in: query, schema: {type: string}, description: A unique id or an offset message id. An offset message id can match one message in each shard}
        - {name: partition, in: query, schema: {type: integer}}
        - {name: tag, in: query, schema: {type: string}, description: "One tag, or several as in a || b"}
        - {name: filter, in: query, schema: {type: string}, description: SQL92 over properties and headers}
        - {name: contains, in: query, schema: {type: string}, description: "Text in the key, a property or the body"}
        - {name: where, in: query, schema: {type: string}, description: "SQL92 over the fields of decoded or JSON keys and values, as in value.total > 100"}
        - {name: search, in: query, schema: {type: string}, description: "As contains, and also in the decoded key and value"}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
        - {name: waitMs, in: query, schema: {type: integer}, description: How long to wait for the first message. At most 25000}
        - {name: maxBodyBytes, in: query, schema: {type: integer}, description: Truncate longer bodies and record values. By default bodies are complete}
        - {name: decode, in: query, schema: {type: string, enum: [json, text]}, description: Decode keys and values by their registered schemas}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MessagePage"}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: produce
      tags: [messages]
      summary: Send messages
      description: The messages for each partition are appended in order, as a batch where possible. An error reports how many were already stored, and their indexes unless they are the first ones.
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [messages]
              properties:
                messages: {type: array, items: {$ref: "#/components/schemas/NewMessage"}, description: At most 1000}
                partitioner: {type: string, enum: [murmur2, crc32, fnv1a]}
                keySchema: {$ref: "#/components/schemas/SchemaRef", description: "Each key is JSON text, to be encoded with this schema"}
                valueSchema: {$ref: "#/components/schemas/SchemaRef", description: "The same for each body or value. If one does not match, no message is stored"}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Sent"}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/export:
    get:
      operationId: exportMessages
      tags: [messages]
      summary: Download all matching messages
      description: >-
        Streams the messages that exist when the request begins, ordered by partition and offset. A line of JSON Lines is a
        Record with the additional fields topic, partition and offset, and for a RocketMQ message uniqueId, bornHost and
        flag. After an error in mid-stream, the node closes the connection without completing the response.
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: format, in: query, schema: {type: string, enum: [jsonl, csv]}, description: Defaults to jsonl}
        - {name: partition, in: query, schema: {type: integer}}
        - {name: offset, in: query, schema: {type: integer, format: int64}, description: The first offset. Requires partition}
        - {name: since, in: query, schema: {type: string, format: date-time}, description: Only messages stored at or after this time}
        - {name: until, in: query, schema: {type: string, format: date-time}, description: Only messages stored before this time}
        - {name: key, in: query, schema: {type: string}, description: Exact message key. Scans the topic}
        - {name: id, in: query, schema: {type: string}, description: A unique id or an offset message id}
        - {name: tag, in: query, schema: {type: string}, description: "One tag, or several as in a || b"}
        - {name: filter, in: query, schema: {type: string}, description: SQL92 over properties and headers}
        - {name: contains, in: query, schema: {type: string}, description: "Text in the key, a property or the body"}
        - {name: where, in: query, schema: {type: string}, description: "SQL92 over the fields of decoded or JSON keys and values, as in value.total > 100"}
        - {name: search, in: query, schema: {type: string}, description: "As contains, and also in the decoded key and value"}
        - {name: decode, in: query, schema: {type: string, enum: [json]}, description: "Add decoded keys and values. Implied by where and search"}
        - {name: undecodable, in: query, schema: {type: string, enum: [include, skip]}, description: "By default, a message that cannot be decoded is included, with the reason in the field undecodable. The trailer Duolog-Undecodable counts such messages"}
      responses:
        "200": {description: OK, content: {application/jsonl: {}, text/csv: {}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/messages/{partition}/{offset}:
    get:
      operationId: getMessage
      tags: [messages]
      summary: Get one message
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: partition, in: path, required: true, schema: {type: integer}}
        - {name: offset, in: path, required: true, schema: {type: integer, format: int64}}
        - {name: decode, in: query, schema: {type: string, enum: [json, text]}, description: Decode keys and values by their registered schemas}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Message"}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/messages/{partition}/{offset}/body:
    get:
      operationId: downloadBody
      tags: [messages]
      summary: Download a message's body
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: partition, in: path, required: true, schema: {type: integer}}
        - {name: offset, in: path, required: true, schema: {type: integer, format: int64}}
      responses:
        "200": {description: OK, content: {application/octet-stream: {}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/messages/{partition}/{offset}/resend:
    post:
      operationId: resendMessage
      tags: [messages]
      summary: Send a copy of a message
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: partition, in: path, required: true, schema: {type: integer}}
        - {name: offset, in: path, required: true, schema: {type: integer, format: int64}}
        - {name: to, in: query, schema: {type: string}, description: Target topic. Defaults to the same topic}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Sent"}
        default: {$ref: "#/components/responses/Error"}
  /schemas/template:
    get:
      operationId: getTemplate
      tags: [messages]
      summary: Get a JSON value with a placeholder for each field of a schema
      description: The parameters are the fields of a SchemaRef.
      parameters:
        - {name: subject, in: query, schema: {type: string}}
        - {name: version, in: query, schema: {type: integer}}
        - {name: id, in: query, schema: {type: integer}}
        - {name: guid, in: query, schema: {type: string}}
        - {name: message, in: query, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Template"}
        default: {$ref: "#/components/responses/Error"}
  /trace:
    get:
      operationId: trace
      tags: [messages]
      summary: Trace the messages with a key or an id
      description: Bodies are truncated to 4 KiB.
      parameters:
        - {name: key, in: query, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer}, description: Default 10 and at most 64}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Story"}}
        default: {$ref: "#/components/responses/Error"}
  /groups:
    get:
      operationId: listGroups
      tags: [groups]
      summary: List groups with their lag
      parameters:
        - {name: search, in: query, schema: {type: string}, description: Case-insensitive substring of the name}
        - {name: sort, in: query, schema: {type: string, enum: [name, members, lag, lagMs]}}
        - {name: desc, in: query, schema: {type: boolean}}
        - {name: offset, in: query, schema: {type: integer}}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
        - {name: topic, in: query, schema: {type: string}, description: "Only groups that read this topic, with their lag in it"}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [items, total, silent]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/GroupRow"}}
                  total: {type: integer, description: Number of matching rows}
                  silent: {type: array, items: {type: integer}, description: Nodes that did not respond. Their statistics are missing}
        default: {$ref: "#/components/responses/Error"}
  /group:
    get:
      operationId: getGroup
      tags: [groups]
      summary: Describe a group
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Group"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteGroup
      tags: [groups]
      summary: Delete a group without members
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /group/running-info:
    get:
      operationId: getRunningInfo
      tags: [groups]
      summary: Request the state of a RocketMQ consumer from its client
      description: Requires Describe on the group and on the topics of its members. A gRPC client reports only a few properties.
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
        - {name: client, in: query, required: true, schema: {type: string}, description: The client id}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunningInfo"}
        default: {$ref: "#/components/responses/Error"}
  /group/configs:
    get:
      operationId: getGroupConfigs
      tags: [groups]
      summary: List a group's configs
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Config"}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: alterGroup
      tags: [groups]
      summary: Change a group's configs
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                set: {type: object, additionalProperties: {type: string}}
                unset: {type: array, items: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /group/pause:
    post:
      operationId: pauseGroup
      tags: [groups]
      summary: Pause a group of RocketMQ consumers
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /group/resume:
    post:
      operationId: resumeGroup
      tags: [groups]
      summary: Resume a paused group
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /group/reset:
    post:
      operationId: resetGroup
      tags: [groups]
      summary: Reset the offsets of a group without Kafka members
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [to]
              properties:
                to: {type: string, enum: [earliest, latest, offset, time, shift]}
                offset: {type: integer, format: int64}
                time: {type: string, format: date-time}
                stored: {type: boolean, description: Use the store time instead of the record timestamp}
                shift: {type: integer, format: int64}
                topics: {type: object, additionalProperties: {type: array, items: {type: integer}}, description: Partitions by topic. An empty list means all. Defaults to the partitions with committed offsets}
                dryRun: {type: boolean}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Move"}}
        default: {$ref: "#/components/responses/Error"}
  /group/commit:
    post:
      operationId: commit
      tags: [groups]
      summary: Commit offsets for messages read over HTTP
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [topic, cursor]
              properties:
                topic: {type: string}
                cursor: {type: string, description: The next cursor of a page of messages}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /dlq:
    get:
      operationId: listDeadLetterGroups
      tags: [dead letters]
      summary: List the groups that have retries or dead letters
      description: Read their messages like those of any other topic.
      parameters:
        - {name: search, in: query, schema: {type: string}, description: Case-insensitive substring of the name}
        - {name: sort, in: query, schema: {type: string, enum: [name, messages, retries, last]}}
        - {name: desc, in: query, schema: {type: boolean}}
        - {name: offset, in: query, schema: {type: integer}}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [items, total, silent]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/DeadLetterRow"}}
                  total: {type: integer, description: Number of matching rows}
                  silent: {type: array, items: {type: integer}, description: Nodes that did not respond. Their statistics are missing}
        default: {$ref: "#/components/responses/Error"}
  /dlq/resend:
    post:
      operationId: resendDeadLetters
      tags: [dead letters]
      summary: Redrive dead letters
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                places: {type: array, items: {type: string}, description: "Dead letters to resend, as BROKER/PARTITION@OFFSET. They are not deleted. By default all are resent and then deleted"}
                to: {type: string, description: Target topic. Defaults to the group's retry topic}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [resent]
                properties:
                  resent: {type: integer}
        default: {$ref: "#/components/responses/Error"}
  /dlq/purge:
    post:
      operationId: purgeDeadLetters
      tags: [dead letters]
      summary: Delete a group's dead letters
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [purged]
                properties:
                  purged: {type: integer, format: int64}
        default: {$ref: "#/components/responses/Error"}
  /delayed:
    get:
      operationId: listDelayed
      tags: [delayed messages]
      summary: List delayed messages in order of delivery time
      parameters:
        - {name: topic, in: query, schema: {type: string}}
        - {name: key, in: query, schema: {type: string}, description: Searches the first 10000 of each shard}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [pending, delayed]
                properties:
                  pending: {type: integer, format: int64, description: "Number of pending messages in all topics or, without Describe on the cluster, in those that the caller can read"}
                  delayed: {type: array, items: {$ref: "#/components/schemas/Delayed"}}
        default: {$ref: "#/components/responses/Error"}
  /delayed/due:
    get:
      operationId: countDue
      tags: [delayed messages]
      summary: Count delayed messages by due time
      description: Without Describe on the cluster, counts only in the topics that the caller can read.
      parameters:
        - {name: topic, in: query, schema: {type: string}}
        - {name: spanMs, in: query, schema: {type: integer, format: int64}, description: Time span starting now. Defaults to one hour}
        - {name: buckets, in: query, schema: {type: integer}, description: Default 60 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Due"}
        default: {$ref: "#/components/responses/Error"}
  /delayed/recall:
    post:
      operationId: recallDelayed
      tags: [delayed messages]
      summary: Recall delayed messages
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [handles]
              properties:
                handles: {type: array, items: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [recalled]
                properties:
                  recalled: {type: integer}
        default: {$ref: "#/components/responses/Error"}
  /delayed/deliver:
    post:
      operationId: deliverDelayed
      tags: [delayed messages]
      summary: Deliver delayed messages now
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                handles: {type: array, items: {type: string}}
                topic: {type: string, description: Deliver all messages of this topic instead of those in handles}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [delivered]
                properties:
                  delivered: {type: integer, format: int64}
        default: {$ref: "#/components/responses/Error"}
  /transactions:
    get:
      operationId: listTransactions
      tags: [transactions]
      summary: List open transactions of both protocols
      parameters:
        - {name: limit, in: query, schema: {type: integer}, description: Per protocol. Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [halfMessages, kafka]
                properties:
                  halfMessages: {type: array, items: {$ref: "#/components/schemas/HalfMessage"}}
                  kafka: {type: array, items: {$ref: "#/components/schemas/Transaction"}}
                  topicNames: {$ref: "#/components/schemas/TopicNames"}
        default: {$ref: "#/components/responses/Error"}
  /transactions/resolve:
    post:
      operationId: resolveHalfMessage
      tags: [transactions]
      summary: Commit or roll back a half message
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [position, decision]
              properties:
                position: {type: string}
                decision: {type: string, enum: [commit, rollback]}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /transactions/abort:
    post:
      operationId: abortTransaction
      tags: [transactions]
      summary: Abort a Kafka transaction and fence its producer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [transactionalId]
              properties:
                transactionalId: {type: string}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors:
    get:
      operationId: listMirrors
      tags: [Mirrors]
      summary: List mirrors
      description: Requires Alter on the cluster.
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/MirrorSummary"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: createMirror
      tags: [Mirrors]
      summary: Check a source and create a mirror
      description: Requires Alter on the cluster. Nothing is created in a dry run or if the result has errors.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewMirror"}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MirrorPreflight"}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}:
    get:
      operationId: getMirror
      tags: [Mirrors]
      summary: Describe a mirror and its topics
      description: Requires Alter on the cluster.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
        - {name: partitions, in: query, schema: {type: boolean}, description: Also list the partitions}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MirrorStatus"}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: updateMirror
      tags: [Mirrors]
      summary: Change the throttle or the selection or the connection settings
      description: Requires Alter on the cluster.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MirrorUpdate"}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteMirror
      tags: [Mirrors]
      summary: Delete a mirror or remove topics from it
      description: Requires Alter on the cluster.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
        - {name: deleteTopics, in: query, schema: {type: boolean}, description: Also delete the copies that are not promoted}
        - {name: force, in: query, schema: {type: boolean}, description: Disregard all findings and give up the messages that a RocketMQ source still holds}
        - {name: accept, in: query, schema: {type: string}, description: Comma-separated findings to accept if they occur}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/verify:
    get:
      operationId: verifyMirror
      tags: [Mirrors]
      summary: Compare a mirror with its source
      description: Requires Alter on the cluster. While the result has the field next, repeat the request with it and add up the parts.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
        - {name: records, in: query, schema: {type: boolean}, description: Also compare the contents of all records}
        - {name: cursor, in: query, schema: {type: string}, description: The field next of the previous part}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MirrorVerification"}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/accept:
    post:
      operationId: acceptMirrorFindings
      tags: [Mirrors]
      summary: Accept findings
      description: Requires Alter on the cluster.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: finding, in: query, schema: {type: string}, description: Comma-separated names. A final * matches any suffix}
        - {name: revoke, in: query, schema: {type: boolean}, description: Withdraw the acceptance instead}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/pause:
    post:
      operationId: pauseMirror
      tags: [Mirrors]
      summary: Stop copying
      description: Requires Alter on the cluster.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/resume:
    post:
      operationId: resumeMirror
      tags: [Mirrors]
      summary: Continue copying or cancel a waiting promotion
      description: Requires Alter on the cluster.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/promote:
    post:
      operationId: promoteMirror
      tags: [Mirrors]
      summary: Make the copies writable once the source is idle and fully copied
      description: Requires Alter on the cluster. Fails with 409 at findings that are neither accepted nor temporary. Poll the mirror until the topics are promoted.
      parameters:
        - {name: accept, in: query, schema: {type: string}, description: Comma-separated findings to accept if they occur}
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/failover:
    post:
      operationId: failoverMirror
      tags: [Mirrors]
      summary: Make the copies writable without the source
      description: Requires Alter on the cluster. Poll the mirror until the topics are promoted.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mirrors/{mirror}/reverse:
    post:
      operationId: reverseMirror
      tags: [Mirrors]
      summary: Copy promoted topics back to the source, or swap roles with a duolog source
      description: Requires Alter on the cluster. Writes to the source. After finish, poll the mirror until the topics are finished.
      parameters:
        - {name: mirror, in: path, required: true, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}, description: "Only this topic; default: all"}
        - {name: pattern, in: query, schema: {type: string}, description: Only the topics whose whole name matches}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MirrorReverse"}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MirrorReversePlan"}
        default: {$ref: "#/components/responses/Error"}
  /mqtt/sessions:
    get:
      operationId: listMqttSessions
      tags: [MQTT]
      summary: List MQTT sessions in the order of their client ids
      description: Requires Describe on the cluster.
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: Of the client id}
        - {name: after, in: query, schema: {type: string}, description: The field next of the previous page}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [sessions]
                properties:
                  sessions: {type: array, items: {$ref: "#/components/schemas/MqttSession"}}
                  next: {type: string, description: Absent on the last page}
        default: {$ref: "#/components/responses/Error"}
  /mqtt/session:
    get:
      operationId: getMqttSession
      tags: [MQTT]
      summary: Describe an MQTT session with its subscriptions
      description: Requires Describe on the cluster.
      parameters:
        - {name: client, in: query, required: true, schema: {type: string}, description: The client id}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MqttSessionDetails"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteMqttSession
      tags: [MQTT]
      summary: Disconnect a client, discard its session and publish its will
      description: Requires Alter on the cluster.
      parameters:
        - {name: client, in: query, required: true, schema: {type: string}, description: The client id}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mqtt/subscription:
    delete:
      operationId: deleteMqttSubscription
      tags: [MQTT]
      summary: End a subscription
      description: Requires Alter on the cluster. The client is not notified.
      parameters:
        - {name: client, in: query, required: true, schema: {type: string}, description: The client id}
        - {name: filter, in: query, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /mqtt/retained:
    get:
      operationId: listRetained
      tags: [MQTT]
      summary: List retained messages in the order of their names
      description: Lists only the messages of topics that the caller can read. A filter without wildcards returns the whole payload.
      parameters:
        - {name: filter, in: query, schema: {type: string}, description: "An MQTT topic filter. Defaults to #"}
        - {name: after, in: query, schema: {type: string}, description: The field next of the previous page}
        - {name: limit, in: query, schema: {type: integer}, description: Default 50 and at most 1000}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [messages]
                properties:
                  messages: {type: array, items: {$ref: "#/components/schemas/Retained"}}
                  next: {type: string, description: Absent on the last page}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteRetained
      tags: [MQTT]
      summary: Delete a retained message
      description: Requires Write on the topic that stores it. Subscribers are not notified.
      parameters:
        - {name: name, in: query, required: true, schema: {type: string}, description: The MQTT topic}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /users:
    get:
      operationId: listUsers
      tags: [security]
      summary: List users
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/User"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: setUser
      tags: [security]
      summary: Add a user or change a password
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [user]
              properties:
                user: {type: string}
                password: {type: string, description: Defaults to a generated password}
                rocketmq: {type: boolean, description: Also store the password for verifying RocketMQ request signatures}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [user]
                properties:
                  user: {type: string}
                  password: {type: string, description: Present only if the node generated it}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: removeUser
      tags: [security]
      summary: Remove a user
      parameters:
        - {name: user, in: query, required: true, schema: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /acls:
    get:
      operationId: listACLs
      tags: [security]
      summary: List ACLs
      description: Returns 409 if authorization is disabled.
      parameters:
        - {name: user, in: query, schema: {type: string}}
        - {name: resource, in: query, schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/ACL"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: addACL
      tags: [security]
      summary: Add ACLs
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [user, action, resource]
              properties:
                user: {type: string}
                action: {type: string, description: "An action of duolog acl, such as read"}
                resource: {type: string, description: "topic:NAME, group:NAME, transactionalid:NAME or cluster"}
                host: {type: string}
                deny: {type: boolean}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/ACL"}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: removeACLs
      tags: [security]
      summary: Remove matching ACLs
      parameters:
        - {name: user, in: query, required: true, schema: {type: string}}
        - {name: action, in: query, schema: {type: string}}
        - {name: resource, in: query, schema: {type: string}}
        - {name: host, in: query, schema: {type: string}}
        - {name: permission, in: query, schema: {type: string, enum: [Allow, Deny]}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/ACL"}}
        default: {$ref: "#/components/responses/Error"}
  /acls/explain:
    get:
      operationId: explainACL
      tags: [security]
      summary: Check whether a user is authorized for an action
      parameters:
        - {name: user, in: query, required: true, schema: {type: string}}
        - {name: action, in: query, required: true, schema: {type: string}, description: "An action of duolog acl, such as read"}
        - {name: resource, in: query, required: true, schema: {type: string}, description: "topic:NAME, group:NAME, transactionalid:NAME or cluster"}
        - {name: from, in: query, schema: {type: string}, description: The client's IP address}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [principal, operation, resource, allowed, why]
                properties:
                  principal: {type: string}
                  operation: {type: string}
                  resource: {type: string}
                  allowed: {type: boolean}
                  why: {type: string}
        default: {$ref: "#/components/responses/Error"}
  /quotas:
    get:
      operationId: listQuotas
      tags: [security]
      summary: List quotas
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Quota"}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: changeQuota
      tags: [security]
      summary: Set or remove quota limits
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [entity]
              properties:
                entity: {type: object, additionalProperties: {type: string}}
                set: {type: object, additionalProperties: {type: number}}
                unset: {type: array, items: {type: string}}
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    password: {type: http, scheme: basic}
    token: {type: http, scheme: bearer, bearerFormat: JWT}
    certificate: {type: mutualTLS}
  responses:
    Error:
      description: The request failed
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Error"}
  schemas:
    Error:
      type: object
      required: [code, message]
      properties:
        code: {type: string, enum: [invalid, login_required, login_failed, forbidden, api_closed, cross_site, unknown_host, not_found, method_not_allowed, conflict, too_large, too_many_requests, unsupported_media_type, refused, quota_exceeded, unavailable]}
        message: {type: string, description: The error message in English}
    Operations:
      type: array
      description: The ACL operations for which the caller is authorized on a resource
      items: {type: string, enum: [read, write, create, delete, alter, describe, describeConfigs, alterConfigs]}
    TopicNames:
      type: object
      description: Maps the topic names in a response, which may be aliases, to the names in the topic list
      additionalProperties: {type: string}
    Session:
      type: object
      required: [principal, loggedIn, loginRequired, permissions, version, node, bootstrap, connection, kafka, nameServer, operations, canCreateTopics, restricted]
      properties:
        principal: {type: string, description: "Such as User:alice or User:ANONYMOUS"}
        loggedIn: {type: boolean}
        loginRequired: {type: boolean, description: Other routes require the caller to authenticate first}
        permissions: {type: boolean, description: Authorization is enabled}
        version: {type: string}
        node: {type: integer}
        bootstrap: {type: string, description: An address for duolog --bootstrap. Empty while loginRequired is true}
        connection:
          type: object
          description: How a command-line tool connects as the caller
          required: [address, kafka, tls]
          properties:
            address: {type: string, description: The same as bootstrap}
            kafka: {type: boolean, description: The address is a Kafka listener}
            tls: {type: boolean}
            user: {type: string, description: Missing if the listener does not authenticate the caller}
            mechanism: {type: string, description: A SASL mechanism that the user can authenticate with}
        kafka: {type: string, description: "The address for Kafka clients, if any"}
        nameServer: {type: string, description: "The address for RocketMQ clients, if any"}
        addresses: {type: array, items: {$ref: "#/components/schemas/ClientAddress"}, description: Absent while loginRequired is true}
        operations: {$ref: "#/components/schemas/Operations", description: On the cluster. Empty while loginRequired is true}
        canCreateTopics: {type: boolean, description: The caller can create at least some topics}
        restricted: {type: boolean, description: ACLs may hide topics or groups from the caller}
    ClientAddress:
      type: object
      required: [service, listener, address, tls, sasl, webSocket]
      properties:
        service: {type: string, enum: [kafka, nameServer, grpc, mqtt, registry]}
        listener: {type: string}
        address: {type: string, description: The advertised host and port}
        tls: {type: boolean, description: Clients must use TLS}
        sasl: {type: boolean, description: Kafka or MQTT clients must authenticate}
        webSocket: {type: boolean}
    Overview:
      type: object
      required: [health, problems, nodes, topics, partitions, bytes, groups, clients, delayed, halfMessages, deadLetters, worstLag, rates]
      properties:
        health: {type: string, enum: [ok, warning, critical]}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        topics: {type: integer, description: Excludes internal topics}
        partitions: {type: integer}
        bytes: {type: integer, format: int64}
        groups: {type: integer}
        clients: {type: integer}
        delayed: {type: integer, format: int64}
        halfMessages: {type: integer, format: int64}
        deadLetters: {type: integer, format: int64}
        worstLag: {type: array, items: {$ref: "#/components/schemas/GroupRow"}}
        rates: {type: array, items: {$ref: "#/components/schemas/Rate"}, description: "Every 5 s of the last 10 minutes, oldest first"}
    Problem:
      type: object
      required: [code]
      properties:
        code: {type: string, enum: [node_down, no_quorum, partitions_offline, under_replicated, disk_nearly_full, disk_full, disk_hung, disk_slow, fenced, stale_metadata, broken_link]}
        node: {type: integer}
        count: {type: integer, description: Number of affected partitions}
        dir: {type: string, description: The log directory whose disk is hung or slow}
        peer: {type: integer, description: The node at the other end of a broken link}
    Rate:
      type: object
      required: [time, kafkaIn, kafkaOut, rocketmqIn, rocketmqOut, mqttIn, mqttOut]
      properties:
        time: {type: integer, format: int64, description: Unix time in milliseconds}
        kafkaIn: {type: number, description: "Messages per second, like the other rates"}
        kafkaOut: {type: number}
        rocketmqIn: {type: number}
        rocketmqOut: {type: number}
        mqttIn: {type: number}
        mqttOut: {type: number}
    Node:
      type: object
      required: [id, roles, rack, up, drained, listeners, version, started, dataDir, diskFree, diskTotal, clients]
      properties:
        id: {type: integer}
        roles: {type: array, items: {type: string, enum: [broker, controller]}}
        rack: {type: string}
        up: {type: boolean}
        drained: {type: boolean}
        listeners: {type: array, items: {$ref: "#/components/schemas/Listener"}}
        version: {type: string, description: Empty if the node does not respond}
        started: {type: integer, format: int64, description: Unix time in milliseconds}
        dataDir: {type: string}
        diskFree: {type: integer, format: int64}
        diskTotal: {type: integer, format: int64}
        diskDaysLeft: {type: number, description: Days until the disk is full at the rate of the last 10 minutes. Absent if the logs are not growing}
        clients: {type: integer}
    Listener:
      type: object
      required: [name, protocol, address]
      properties:
        name: {type: string}
        protocol: {type: string}
        address: {type: string}
    Cluster:
      type: object
      required: [id, featureLevel, nodes, shards, quorum, moving]
      properties:
        id: {type: string}
        featureLevel: {type: integer}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        shards: {type: array, items: {$ref: "#/components/schemas/Shard"}}
        quorum: {$ref: "#/components/schemas/Quorum"}
        moving: {type: integer, description: Partitions that are moving alone or with their shard}
        placement: {$ref: "#/components/schemas/Placement"}
        upgrade: {$ref: "#/components/schemas/Upgrade"}
    Upgrade:
      type: object
      required: [state, featureLevel, targetLevel, automatic, nodes]
      properties:
        state: {type: string, enum: [finalized, blocked, ready], description: A rollback is possible unless finalized}
        featureLevel: {type: integer}
        targetLevel: {type: integer, description: The highest level that any running node supports}
        reason: {type: string, description: Why the upgrade is blocked}
        automatic: {type: boolean, description: Whether the settings of all nodes allow automatic finalization}
        finalizeAt: {type: integer, format: int64, description: Time of automatic finalization in Unix milliseconds}
        nodes: {type: array, items: {$ref: "#/components/schemas/NodeUpgrade"}}
    NodeUpgrade:
      type: object
      required: [id, up]
      properties:
        id: {type: integer}
        up: {type: boolean}
        version: {type: string, description: Absent for releases up to 0.2.0}
        supportedLevel: {type: integer, description: Absent if the node is down}
        upgradedAt: {type: integer, format: int64, description: First start with the target level in Unix milliseconds}
    Placement:
      type: object
      description: Absent while the metadata quorum has no leader
      required: [balancer, paused, nodes, shards, moves, replicaSkew, leaderSkew, moving, partitionMoves, partitionSkew,
        excessShards, pinnedPartitions, partitionBalancer, slots, slotMoves]
      properties:
        balancer: {type: boolean, description: Whether the moves are made automatically}
        paused: {type: string, description: Why no balancing move can start now. Empty if one can}
        nodes: {type: array, items: {$ref: "#/components/schemas/NodePlacement"}}
        shards: {type: array, items: {$ref: "#/components/schemas/ShardPlacement"}}
        moves: {type: array, items: {$ref: "#/components/schemas/ShardMove"}, description: The first 200 planned moves}
        replicaSkew: {type: integer, description: Replicas on the most loaded node minus those on the least loaded}
        leaderSkew: {type: integer, description: Like replicaSkew for preferred leaders}
        moving: {type: array, items: {$ref: "#/components/schemas/PartitionMove"}, description: The partition moves in progress}
        partitionMoves: {type: array, items: {$ref: "#/components/schemas/PartitionMove"}, description: The first 200 planned partition moves}
        partitionSkew: {type: integer, description: Like replicaSkew for the partitions that the balancer may move}
        excessShards: {type: integer, description: Unpinned shards above the number that the nodes need}
        pinnedPartitions: {type: integer}
        partitionBalancer: {type: boolean, description: Whether partition moves are made automatically}
        slots:
          type: array
          description: The coordinator slots by number
          items:
            type: object
            required: [shard]
            properties:
              shard: {type: string}
              moving: {type: boolean}
        slotMoves:
          type: array
          description: The planned moves of coordinator slots
          items:
            type: object
            required: [from, to, slots]
            properties:
              from: {type: string}
              to: {type: string}
              slots: {type: integer}
    PartitionPlacement:
      type: object
      required: [topic, partition, shard, broker, queueId, replicas, pinned]
      properties:
        topic: {type: string}
        partition: {type: integer}
        shard: {type: string, description: The shard that stores the partition}
        broker: {type: string, description: The broker name for RocketMQ clients; a move does not change it}
        queueId: {type: integer, description: The queue id for RocketMQ clients}
        replicas: {type: array, items: {type: integer}}
        pinned: {type: boolean, description: Assigned explicitly; the balancer does not move it}
        move: {$ref: "#/components/schemas/PartitionMove"}
    PartitionMove:
      type: object
      required: [topic, partition, from, to, reason, state, bytes, copied, lag]
      properties:
        topic: {type: string}
        partition: {type: integer}
        from: {type: string}
        to: {type: string}
        reason: {type: string, enum: [operator, unpinned, retire, count, traffic, bytes]}
        started: {type: integer, format: int64, description: Unix time in milliseconds}
        state: {type: string, enum: [planned, queued, copying, waiting, switching]}
        bytes: {type: integer, format: int64, description: The size of the partition}
        copied: {type: integer, format: int64, description: Bytes}
        lag: {type: integer, format: int64, description: Offsets that are not copied yet}
        detail: {type: string, description: What the move waits for or its last error}
    NodePlacement:
      type: object
      required: [id, rack, replicas, leaders, partitions, slots, bytes, drained, canStop]
      properties:
        id: {type: integer}
        rack: {type: string}
        replicas: {type: integer}
        leaders: {type: integer, description: Number of shards with this node as preferred leader}
        partitions: {type: integer, description: Partitions in those shards}
        slots: {type: integer, description: Coordinator slots in those shards}
        bytes: {type: integer, format: int64}
        drained: {type: boolean}
        canStop: {type: boolean, description: The drain is complete}
        waiting: {type: string, description: The reason why the drain is not complete}
        blocked: {type: boolean, description: The drain requires operator action}
    ShardPlacement:
      type: object
      required: [name, replicas, leaving, partitions, slots, bytes, moving, pinned, rackViolation, surplus, closing, blocked, addresses]
      properties:
        name: {type: string}
        replicas: {type: array, items: {type: integer}}
        leaving: {type: array, items: {type: integer}, description: Nodes that keep a replica until the move is complete}
        partitions: {type: integer}
        bytes: {type: integer, format: int64}
        moving: {type: boolean}
        pinned: {type: boolean, description: Assigned explicitly; the balancer does not move it}
        rackViolation: {type: boolean}
        slots: {type: integer, description: Coordinator slots}
        surplus: {type: boolean, description: The balancer empties and retires it}
        closing: {type: boolean, description: It is surplus and holds only internal topics and coordinator slots}
        blocked: {type: integer, description: Partitions that the balancer may not move}
        addresses: {type: integer, description: Partitions that RocketMQ clients address by its name; they prevent its retirement}
    ShardMove:
      type: object
      required: [shard, from, to, reason, bytes]
      properties:
        shard: {type: string, description: Empty for a new shard}
        from: {type: array, items: {type: integer}}
        to: {type: array, items: {type: integer}}
        reason: {type: string, enum: [create, evacuate, replicate, racks, replicas, leaders]}
        bytes: {type: integer, format: int64, description: Bytes to copy}
    Shard:
      type: object
      required: [name, leader, replicas, inSync, partitions]
      properties:
        name: {type: string, description: The broker name for RocketMQ clients}
        leader: {type: integer, description: "-1 if there is none"}
        replicas: {type: array, items: {type: integer}}
        inSync: {type: array, items: {type: integer}}
        partitions: {type: integer}
    Quorum:
      type: object
      required: [leader, epoch, committed, voters, observers]
      properties:
        leader: {type: integer, description: "-1 if there is none"}
        epoch: {type: integer}
        committed: {type: integer, format: int64}
        voters: {type: array, items: {$ref: "#/components/schemas/QuorumNode"}}
        observers: {type: array, items: {$ref: "#/components/schemas/QuorumNode"}}
    QuorumNode:
      type: object
      required: [id, log_end, lag, active]
      properties:
        id: {type: integer}
        log_end: {type: integer, format: int64}
        lag: {type: integer, format: int64}
        active: {type: boolean}
        rejoining: {type: boolean, description: "The voter has a new data directory; it is copying the metadata log and cannot vote yet"}
    Config:
      type: object
      required: [name, value, source, isSet, default, readOnly]
      properties:
        name: {type: string}
        value: {type: [string, "null"], description: Null for a sensitive value}
        source: {type: string, description: "One of: default; topic; group; node; node, while it runs; all nodes"}
        isSet: {type: boolean}
        default: {type: [string, "null"]}
        readOnly: {type: boolean}
        documentation: {type: string}
    Setting:
      type: object
      description: A Config of a node
      required: [name, value, source, isSet, default, readOnly, section]
      properties:
        name: {type: string}
        value: {type: [string, "null"], description: Null for a sensitive value}
        source: {type: string, description: "One of: default; node; node, while it runs; all nodes"}
        isSet: {type: boolean}
        default: {type: [string, "null"]}
        readOnly: {type: boolean}
        documentation: {type: string}
        section: {type: string, description: The heading in the configuration reference. Empty for other settings}
    ClientRow:
      type: object
      description: The connections with one client id and protocol. Connections without a client id are grouped by host
      required: [clientId, protocol, software, principals, hosts, since, count, connections]
      properties:
        clientId: {type: string}
        protocol: {type: string, enum: [kafka, rocketmq, grpc, mqtt]}
        software: {type: array, items: {type: string}, description: "Libraries and versions, such as Java 5.3.1"}
        principals: {type: array, items: {type: string}}
        hosts: {type: array, items: {type: string}}
        since: {type: integer, format: int64, description: When the oldest connection was opened. Unix time in milliseconds}
        count: {type: integer, description: Number of connections}
        connections: {type: array, items: {$ref: "#/components/schemas/Client"}, description: The oldest 100}
    Client:
      type: object
      required: [node, address, listener, protocol, principal, clientId, software, version, since]
      properties:
        node: {type: integer}
        address: {type: string}
        listener: {type: string}
        protocol: {type: string, enum: [kafka, rocketmq, grpc, mqtt]}
        principal: {type: string}
        signer: {type: string, description: The principal that signed the heartbeat of a RocketMQ client}
        clientId: {type: string}
        software: {type: string}
        version: {type: string}
        since: {type: integer, format: int64, description: Unix time in milliseconds}
    TopicRow:
      type: object
      required: [name, internal, partitions, records, bytes, rate, retentionMs, compacted, messageType]
      properties:
        name: {type: string}
        alias: {type: string, description: The topic's name in the other protocol if name is not valid there}
        internal: {type: boolean}
        partitions: {type: integer}
        records: {type: integer, format: int64, description: End offsets minus start offsets. A compacted topic has fewer records}
        bytes: {type: integer, format: int64}
        rate: {type: number, description: Messages written per second}
        retentionMs: {type: integer, format: int64, description: Negative means unlimited}
        compacted: {type: boolean}
        messageType: {type: string, description: Empty if the caller lacks DescribeConfigs on the topic. Then retentionMs and compacted are unknown}
        readOnly: {$ref: "#/components/schemas/ReadOnly"}
    ReadOnly:
      type: string
      enum: [mirror, reversed, system]
      description: Why a topic rejects the writes of all clients. Absent for other topics
    Topic:
      type: object
      required: [name, id, internal, partitions]
      properties:
        name: {type: string}
        id: {type: string}
        internal: {type: boolean}
        partitions: {type: array, items: {$ref: "#/components/schemas/Partition"}}
        lacks: {type: string, description: The error that prevented some offsets from being listed}
    TopicDetails:
      type: object
      description: A Topic with its names, its size and the caller's operations
      required: [name, id, internal, partitions, bytes, operations, movable]
      properties:
        name: {type: string, description: The name for Kafka clients}
        id: {type: string}
        internal: {type: boolean}
        partitions: {type: array, items: {$ref: "#/components/schemas/Partition"}}
        lacks: {type: string, description: The error that prevented some offsets from being listed}
        alias: {type: string, description: As in the topic list}
        bytes: {type: integer, format: int64}
        operations: {$ref: "#/components/schemas/Operations", description: On the topic}
        readOnly: {$ref: "#/components/schemas/ReadOnly"}
        mirror: {type: string, description: "The mirror that has created the topic, until the mirror is deleted. Requires Describe on the cluster"}
        movable: {type: boolean, description: The partitions can move to other shards}
        topicNames: {$ref: "#/components/schemas/TopicNames"}
    Partition:
      type: object
      required: [partition, leader, leaderEpoch, replicas, inSync, start, end]
      properties:
        partition: {type: integer}
        leader: {type: integer}
        leaderEpoch: {type: integer}
        replicas: {type: array, items: {type: integer}}
        inSync: {type: array, items: {type: integer}}
        start: {type: integer, format: int64, description: "-1 if unknown"}
        end: {type: integer, format: int64}
        bytes: {type: integer, format: int64, description: Absent if it is 0 or the caller lacks Describe on the cluster}
        compaction: {$ref: "#/components/schemas/Compaction"}
        tiers: {$ref: "#/components/schemas/Tiers"}
    Tiers:
      type: object
      description: The local and remote extent of a partition with tiered storage. Uploaded records that are still local count in both
      required: [localStart, remoteEnd, localBytes, remoteBytes, bytes]
      properties:
        localStart: {type: integer, format: int64, description: The first offset on local disks}
        remoteEnd: {type: integer, format: int64, description: The offset after the last uploaded record}
        localBytes: {type: integer, format: int64}
        remoteBytes: {type: integer, format: int64}
        bytes: {type: integer, format: int64}
    Compaction:
      type: object
      required: [until, bytesBefore, bytesAfter, bytesDirty, lastRound]
      properties:
        until: {type: integer, format: int64}
        bytesBefore: {type: integer, format: int64}
        bytesAfter: {type: integer, format: int64}
        bytesDirty: {type: integer, format: int64}
        lastRound: {type: integer, format: int64}
        failed: {type: string}
    Message:
      type: object
      required: [topic, partition, queue, queueId, offset, offsetMsgId, born, stored, properties]
      properties:
        broker: {type: string}
        topic: {type: string}
        partition: {type: integer}
        queue: {type: integer, description: Alias of partition}
        queueId: {type: integer, description: The broker-local queue id}
        offset: {type: integer, format: int64, description: "-1 for a pending delayed or half message"}
        offsetMsgId: {type: string}
        uniqueId: {type: string}
        keys: {type: string}
        tag: {type: string}
        born: {type: string, format: date-time}
        bornHost: {type: string, description: Only for messages produced over RocketMQ's protocols or HTTP}
        stored: {type: string, format: date-time}
        reconsumeTimes: {type: integer}
        flag: {type: integer}
        properties: {type: object, additionalProperties: {type: string}, description: RocketMQ's properties or Kafka's headers}
        body: {type: string, description: The body if it is valid UTF-8}
        bodyBase64: {type: string, contentEncoding: base64, description: The body if it is not valid UTF-8}
        cutFrom: {type: integer, description: The original size of a truncated body}
        record: {$ref: "#/components/schemas/Record"}
        decoded:
          type: object
          description: Only with the parameter decode, and only for a key or value in Confluent's wire format
          properties:
            key: {$ref: "#/components/schemas/DecodedPart"}
            value: {$ref: "#/components/schemas/DecodedPart"}
    DecodedPart:
      type: object
      properties:
        schemaId: {type: integer}
        schemaGuid: {type: string, description: Instead of schemaId if the record names its schema by GUID}
        schemaType: {type: string, enum: [AVRO, PROTOBUF, JSON]}
        message: {type: string, description: The full name of a Protobuf message}
        data: {description: The decoded value with decode=json}
        text: {type: string, description: "The decoded value as JSON text with decode=text, for parsers that round 64-bit integers"}
        cutFrom: {type: integer, description: The original size of a text that maxBodyBytes truncated}
        error: {type: string, description: Why the data cannot be decoded}
    SchemaRef:
      type: object
      description: A version of a subject, an id or a GUID. The caller needs the permission to read it from the registry
      properties:
        subject: {type: string, description: "With id or guid, it only selects the context"}
        version: {type: integer, description: Defaults to the latest}
        id: {type: integer}
        guid: {type: string}
        message: {type: string, description: A message of a Protobuf schema. Defaults to the first}
    Template:
      type: object
      required: [schemaId, schemaType, text]
      properties:
        schemaId: {type: integer}
        schemaType: {type: string, enum: [AVRO, PROTOBUF, JSON]}
        message: {type: string, description: The selected message of a Protobuf schema}
        messages: {type: array, items: {type: string}, description: All messages of a Protobuf schema}
        text: {type: string, description: "JSON text, which may violate constraints such as patterns"}
    Record:
      type: object
      description: A record as a Kafka consumer receives it. Every message in a response has one
      required: [key, value]
      properties:
        key: {type: [string, "null"]}
        keyEncoding: {type: string, enum: [base64], description: Absent if the key is text or null}
        value: {type: [string, "null"]}
        valueEncoding: {type: string, enum: [base64], description: Absent if the value is text or null}
        headers: {type: array, items: {$ref: "#/components/schemas/RecordHeader"}, description: In order. Keys may repeat}
        timestamp: {type: integer, format: int64, description: Milliseconds since 1970. In a request the default is now}
    RecordHeader:
      type: object
      description: The key is never null
      required: [key, value]
      properties:
        key: {type: [string, "null"]}
        keyEncoding: {type: string, enum: [base64], description: Absent if the key is text or null}
        value: {type: [string, "null"]}
        valueEncoding: {type: string, enum: [base64], description: Absent if the value is text or null}
    MessagePage:
      type: object
      required: [messages, next, previous, more, scanned, scannedBytes, exhausted]
      properties:
        messages: {type: array, items: {$ref: "#/components/schemas/Message"}}
        next: {type: string, description: Cursor for newer messages. Empty with key and id}
        previous: {type: string, description: Cursor for older messages. Empty if there are none}
        more: {type: boolean, description: More records exist in the read direction}
        scanned: {type: integer, format: int64, description: Number of records scanned}
        scannedBytes: {type: integer, format: int64}
        exhausted: {type: boolean, description: The scan stopped at its limit}
        undecodable: {type: integer, description: The number of messages between the cursors that where or search cannot evaluate}
        firstUndecodable:
          type: object
          required: [partition, offset, reason]
          properties:
            partition: {type: integer}
            offset: {type: integer, format: int64}
            reason: {type: string}
        topicNames: {$ref: "#/components/schemas/TopicNames"}
    NewMessage:
      type: object
      properties:
        body: {type: string}
        bodyBase64: {type: string, contentEncoding: base64}
        key: {type: string}
        tag: {type: string}
        headers: {type: object, additionalProperties: {type: string}}
        partition: {type: integer}
        delayMs: {type: integer, format: int64}
        record: {$ref: "#/components/schemas/Record", description: Replaces all other fields except partition}
    Sent:
      type: object
      required: [broker, offset, partition, queue, queueId, topic]
      properties:
        broker: {type: string}
        offset: {type: integer, format: int64, description: Undefined for a delayed message}
        partition: {type: integer}
        queue: {type: integer}
        queueId: {type: integer}
        topic: {type: string}
    Story:
      type: object
      description: The trace of one message
      required: [steps]
      properties:
        message: {$ref: "#/components/schemas/Message"}
        steps: {type: array, items: {$ref: "#/components/schemas/Step"}}
        groups: {type: array, items: {$ref: "#/components/schemas/Reader"}}
        topicNames: {$ref: "#/components/schemas/TopicNames"}
    Step:
      type: object
      required: [time, what]
      properties:
        time: {type: string, format: date-time}
        what: {type: string, enum: [written, sent, prepared, committed, rolled back, recalled, waits, stored, retried, dead letter, consumed]}
        group: {type: string}
        place: {type: string}
        client: {type: string}
        retries: {type: integer}
        tookMs: {type: integer, format: int64}
        failed: {type: boolean}
    Reader:
      type: object
      required: [group, state]
      properties:
        group: {type: string}
        state: {type: string, enum: [past, before, retries, dead letter]}
        behind: {type: integer, format: int64}
    GroupRow:
      type: object
      required: [group, type, state, members, topics, lag, lagMs, skipped, paused]
      properties:
        group: {type: string}
        type: {type: string, enum: [classic, consumer, share, rocketmq, pop, mqtt, offsets], description: "consumer is the KIP-848 protocol. A group of type offsets has only committed offsets"}
        state: {type: string, description: "Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning or Reconciling"}
        members: {type: integer}
        topics: {type: integer}
        lag: {type: integer, format: int64}
        lagMs: {type: integer, format: int64}
        skipped: {type: integer, format: int64, description: Records after the committed offset that were deleted before the group consumed them. They are not part of the lag}
        paused: {type: boolean}
        clash: {type: boolean, description: The members have inconsistent subscriptions}
    Group:
      type: object
      required: [group, kind, state, members, offsets, pausable, runningInfo, subscriptions, operations]
      properties:
        group: {type: string}
        kind: {type: string, description: "Kafka's protocol type, or mqtt for a shared subscription. Empty for RocketMQ's groups"}
        state: {type: string}
        protocol: {type: string, enum: [classic, consumer, share]}
        epoch: {type: integer}
        assignor: {type: string}
        members: {type: array, items: {$ref: "#/components/schemas/Member"}}
        offsets: {type: array, items: {$ref: "#/components/schemas/Progress"}}
        paused: {type: boolean}
        lent: {type: array, items: {$ref: "#/components/schemas/Lent"}}
        type: {type: string, enum: [classic, consumer, share, rocketmq, pop, mqtt, offsets], description: As in the group list}
        incomplete: {type: boolean, description: The group may have more members on a node that is unreachable or not upgraded yet}
        pausable: {type: boolean, description: The group can be paused}
        runningInfo: {type: boolean, description: The members report their state on request}
        subscriptions: {type: array, items: {$ref: "#/components/schemas/Subscription"}}
        operations: {$ref: "#/components/schemas/Operations", description: On the group}
        topicNames: {$ref: "#/components/schemas/TopicNames"}
    Subscription:
      type: object
      required: [topic, members, conflict]
      properties:
        topic: {type: string}
        expressionType: {type: string, description: TAG or SQL92. Absent for Kafka consumers}
        expression: {type: string}
        members: {type: array, items: {type: string}, description: Kafka member ids or RocketMQ client ids}
        conflict: {type: boolean, description: Another RocketMQ consumer of the group has a different subscription to the topic or none}
    RunningInfo:
      type: object
      required: [properties, topics, queues]
      properties:
        properties: {type: object, additionalProperties: {type: string}, description: The client's settings}
        topics: {type: array, items: {$ref: "#/components/schemas/ConsumeStatus"}}
        queues: {type: array, items: {$ref: "#/components/schemas/ProcessQueue"}}
        topicNames: {$ref: "#/components/schemas/TopicNames"}
    ConsumeStatus:
      type: object
      description: Recent rates in messages per second, and mean latencies
      required: [topic, pullRate, pullMs, consumeRate, consumeMs, failureRate]
      properties:
        topic: {type: string}
        pullRate: {type: number}
        pullMs: {type: number}
        consumeRate: {type: number}
        consumeMs: {type: number}
        failureRate: {type: number}
    ProcessQueue:
      type: object
      required: [topic, broker, queueId, offset, buffered, locked, lastPull, lastConsume]
      properties:
        topic: {type: string}
        broker: {type: string}
        queueId: {type: integer}
        offset: {type: integer, format: int64, description: The offset that the consumer will commit}
        buffered: {type: integer, format: int64, description: Messages pulled and not yet consumed}
        locked: {type: boolean}
        lastPull: {type: integer, format: int64, description: Unix time in milliseconds}
        lastConsume: {type: integer, format: int64, description: Unix time in milliseconds}
    Member:
      type: object
      required: [id, client, host]
      properties:
        id: {type: string}
        instance: {type: string}
        client: {type: string}
        host: {type: string}
        assigned: {type: object, additionalProperties: {type: array, items: {type: integer}}}
        epoch: {type: integer}
        target: {type: object, additionalProperties: {type: array, items: {type: integer}}}
        pattern: {type: string}
    Progress:
      type: object
      required: [topic, partition, committed, end, lag, lagMs, skipped]
      properties:
        topic: {type: string}
        partition: {type: integer}
        committed: {type: integer, format: int64, description: "-1 if no offset is committed"}
        end: {type: integer, format: int64}
        lag: {type: integer, format: int64}
        lagMs: {type: integer, format: int64}
        skipped: {type: integer, format: int64, description: Records after the committed offset that were deleted before the group consumed them. They are not part of the lag}
        metadata: {type: string}
    Lent:
      type: object
      description: A group's in-flight messages in one partition
      required: [group, topic, partition, out, waiting, first, since, times]
      properties:
        group: {type: string}
        topic: {type: string}
        partition: {type: integer}
        out: {type: integer, description: "In-flight messages: delivered and not acknowledged"}
        waiting: {type: integer}
        first: {type: integer, format: int64}
        since: {type: integer, format: int64}
        times: {type: integer}
        holders: {type: array, items: {$ref: "#/components/schemas/Holder"}}
    Holder:
      type: object
      required: [member, out, first, since, times]
      properties:
        member: {type: string}
        out: {type: integer}
        first: {type: integer, format: int64}
        since: {type: integer, format: int64}
        times: {type: integer}
    Move:
      type: object
      required: [topic, partition, from, to]
      properties:
        topic: {type: string}
        partition: {type: integer}
        from: {type: integer, format: int64, description: "-1 if nothing was committed"}
        to: {type: integer, format: int64}
    DeadLetterRow:
      type: object
      required: [group, messages, retries, operations]
      properties:
        group: {type: string}
        messages: {type: integer, format: int64, description: Number of dead letters}
        last: {type: integer, format: int64, description: When the newest message was dead-lettered. Unix time in milliseconds}
        retries: {type: integer, format: int64, description: Retry messages that are delayed or not yet consumed}
        topic: {type: string, description: The dead-letter topic}
        retryTopic: {type: string}
        operations: {$ref: "#/components/schemas/Operations", description: On the dead-letter topic}
    Delayed:
      type: object
      required: [topic, partition, due, records, bytes, uniqKey, keys, tag, handle, operations]
      properties:
        topic: {type: string}
        partition: {type: integer}
        due: {type: integer, format: int64, description: Unix time in milliseconds}
        records: {type: integer}
        bytes: {type: integer}
        uniqKey: {type: string}
        keys: {type: string}
        tag: {type: string}
        handle: {type: string}
        operations: {$ref: "#/components/schemas/Operations", description: On the topic}
    Due:
      type: object
      required: [from, stepMs, counts, partial, silent]
      properties:
        from: {type: integer, format: int64, description: Unix time in milliseconds}
        stepMs: {type: integer, format: int64}
        counts: {type: array, items: {type: integer, format: int64}}
        partial: {type: boolean, description: Counting stopped at 200000 batches of a shard}
        silent: {type: array, items: {type: integer}, description: Nodes that did not respond. Their statistics are missing}
    MirrorSource:
      type: object
      required: [protocol, addresses]
      properties:
        protocol: {type: string, enum: [kafka, rocketmq]}
        addresses: {type: array, items: {type: string}}
        user: {type: string}
        password: {type: string}
        mechanism: {type: string}
        tls: {type: boolean}
        tlsInsecure: {type: boolean}
        tlsAnyHost: {type: boolean}
        ca: {type: string, description: PEM or base64 of PKCS12}
        caPassword: {type: string}
        certificate: {type: string, description: PEM or base64 of PKCS12}
        certificatePassword: {type: string}
        key: {type: string}
        keyPassword: {type: string}
    MirrorRegistry:
      type: object
      description: The schema registry of the source. Secrets are stored encrypted and never reported.
      required: [urls]
      properties:
        urls: {type: array, items: {type: string}}
        user: {type: string}
        password: {type: string}
        token: {type: string, description: A bearer token instead of a user}
        tlsInsecure: {type: boolean}
        ca: {type: string, description: PEM text}
        certificate: {type: string, description: PEM text}
        key: {type: string, description: PEM text}
    MirrorRegistryStatus:
      type: object
      required: [urls, writable, subjects, versions, differences, warnings]
      properties:
        urls: {type: array, items: {type: string}}
        writable: {type: boolean, description: The mirror is promoted}
        subjects: {type: integer}
        versions: {type: integer}
        differences: {type: integer, description: Versions and settings of the source that are not here}
        lastContact: {type: string, format: date-time}
        error: {type: string}
        warnings: {type: array, items: {type: string}}
    NewMirror:
      type: object
      required: [name, source]
      properties:
        name: {type: string}
        source: {$ref: "#/components/schemas/MirrorSource"}
        registry: {$ref: "#/components/schemas/MirrorRegistry"}
        topics: {type: array, items: {type: string}}
        pattern: {type: string}
        exclude: {type: string}
        bytesPerSecond: {type: integer, description: 0 is unlimited}
        noAcls: {type: boolean}
        noQuotas: {type: boolean}
        keepBrokerNames: {type: boolean}
        cluster: {type: string, description: The clusters of a RocketMQ name server to copy; a comma-separated list}
        dryRun: {type: boolean}
        replace: {type: array, items: {$ref: "#/components/schemas/MirrorReplaced"}, description: Set by a cluster that swaps roles with this one}
    MirrorUpdate:
      type: object
      properties:
        source: {$ref: "#/components/schemas/MirrorSource"}
        registry: {$ref: "#/components/schemas/MirrorRegistry"}
        bytesPerSecond: {type: integer, description: 0 is unlimited}
        exclude: {type: string}
        cluster: {type: string}
    MirrorPending:
      type: object
      required: [delayed, half]
      properties:
        delayed: {type: integer}
        half: {type: integer}
    MirrorPlannedTopic:
      type: object
      required: [name, partitions, offsets]
      properties:
        name: {type: string}
        partitions: {type: integer}
        offsets: {type: integer}
        configs: {type: object, additionalProperties: {type: string}}
        change: {type: string, description: Of a replaced topic}
    MirrorPreflight:
      type: object
      required: [created, topics, skipped, groups, acls, quotas, errors, warnings]
      properties:
        created: {type: boolean}
        topics: {type: array, items: {$ref: "#/components/schemas/MirrorPlannedTopic"}}
        skipped: {type: array, items: {$ref: "#/components/schemas/MirrorSkippedTopic"}}
        groups: {type: array, items: {type: string}}
        acls: {type: integer}
        quotas: {type: integer}
        pending: {$ref: "#/components/schemas/MirrorPending"}
        registry: {$ref: "#/components/schemas/MirrorRegistryStatus"}
        errors: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
    MirrorSummary:
      type: object
      required: [name, protocol, addresses, tls, created, state, topicStates, bytesPerSecond, lag, lagMs, lost, problems]
      properties:
        name: {type: string}
        protocol: {type: string, enum: [kafka, rocketmq]}
        addresses: {type: array, items: {type: string}}
        user: {type: string}
        tls: {type: boolean}
        created: {type: string, format: date-time}
        state: {type: string, enum: [mirroring, paused, promoting, switching, promoted, failed]}
        topicStates: {type: object, additionalProperties: {type: integer}}
        bytesPerSecond: {type: integer, description: 0 is unlimited}
        lag: {type: integer, description: Offsets that are not copied or -1 if unknown}
        lagMs: {type: integer, description: Age of the last copied record if there are later ones}
        lost: {type: integer, description: Offsets that the source deleted before they were copied}
        lastContact: {type: string, format: date-time}
        problems: {type: array, items: {type: string}}
        reverseLag: {type: integer, description: Offsets that are not copied back or -1 if unknown}
    MirrorSelection:
      type: object
      properties:
        topics: {type: array, items: {type: string}}
        pattern: {type: string}
    MirrorStatus:
      type: object
      required: [name, protocol, addresses, tls, created, state, topicStates, bytesPerSecond, lag, lagMs, lost, problems, selection, topics, groups, warnings, findings, waiting]
      properties:
        name: {type: string}
        protocol: {type: string, enum: [kafka, rocketmq]}
        addresses: {type: array, items: {type: string}}
        user: {type: string}
        tls: {type: boolean}
        created: {type: string, format: date-time}
        state: {type: string, enum: [mirroring, paused, promoting, switching, promoted, failed]}
        topicStates: {type: object, additionalProperties: {type: integer}}
        bytesPerSecond: {type: integer, description: 0 is unlimited}
        lag: {type: integer, description: Offsets that are not copied or -1 if unknown}
        lagMs: {type: integer, description: Age of the last copied record if there are later ones}
        lost: {type: integer, description: Offsets that the source deleted before they were copied}
        lastContact: {type: string, format: date-time}
        problems: {type: array, items: {type: string}}
        selection: {$ref: "#/components/schemas/MirrorSelection"}
        exclude: {type: string}
        topics: {type: array, items: {$ref: "#/components/schemas/MirrorTopic"}}
        groups: {type: array, items: {$ref: "#/components/schemas/MirrorGroup"}}
        pending: {$ref: "#/components/schemas/MirrorPending"}
        registry: {$ref: "#/components/schemas/MirrorRegistryStatus"}
        warnings: {type: array, items: {type: string}}
        cluster: {type: string}
        findings: {type: array, items: {$ref: "#/components/schemas/MirrorFinding"}, description: Those that are not accepted}
        waiting: {type: array, items: {type: string}, description: What a promotion waits for}
        reverseLag: {type: integer, description: Offsets that are not copied back or -1 if unknown}
        reverse: {$ref: "#/components/schemas/MirrorReversal"}
    MirrorFinding:
      type: object
      required: [name, text, command]
      properties:
        name: {type: string}
        topics: {type: array, items: {type: string}, description: The topics that it concerns; all if absent}
        text: {type: string}
        command: {type: string, description: Resolves or explains or accepts the finding}
        evidence: {type: string, description: A digest of the differing values. An acceptance lapses when it changes}
        temporary: {type: boolean, description: A promotion waits for it instead of failing}
        required: {type: boolean, description: It cannot be accepted}
        accepted: {type: boolean}
    MirrorVerification:
      type: object
      required: [topics, partitions, groups, records, findings, skipped, warnings]
      properties:
        topics: {type: integer}
        partitions: {type: integer}
        groups: {type: integer}
        records: {type: integer}
        findings: {type: array, items: {$ref: "#/components/schemas/MirrorFinding"}}
        skipped: {type: array, items: {$ref: "#/components/schemas/MirrorSkippedTopic"}}
        warnings: {type: array, items: {type: string}}
        next: {type: string, description: Absent in the last part}
    MirrorSkippedTopic:
      type: object
      required: [name, reason]
      properties:
        name: {type: string}
        reason: {type: string}
    MirrorReverse:
      type: object
      properties:
        dryRun: {type: boolean}
        finish: {type: boolean, description: Reject writes here and complete the copy}
        cancel: {type: boolean, description: Make finishing topics writable again}
        force: {type: boolean, description: Finish although records would be missed or repeated}
        copy: {type: boolean, description: Copy back to a duolog source instead of swapping roles}
        self: {$ref: "#/components/schemas/MirrorSource"}
        registry: {$ref: "#/components/schemas/MirrorRegistry"}
    MirrorReversePlan:
      type: object
      required: [mode, addresses, applied, topics, groups, errors, warnings]
      properties:
        mode: {type: string, enum: [copy, swap]}
        addresses: {type: array, items: {type: string}}
        applied: {type: boolean}
        topics: {type: array, items: {$ref: "#/components/schemas/MirrorPlannedReversal"}}
        groups: {type: array, items: {type: string}}
        errors: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
    MirrorPlannedReversal:
      type: object
      required: [name, partitions, offsets]
      properties:
        name: {type: string}
        partitions: {type: integer}
        offsets: {type: integer, description: To be copied or -1 if the copy has begun}
        change: {type: string, description: Of the topic at the source}
    MirrorReversal:
      type: object
      required: [lag, delayed, topics, groups, waiting]
      properties:
        lag: {type: integer, description: Offsets that are not copied back or -1 if unknown}
        delayed: {type: integer, description: Messages here that are not due yet}
        topics: {type: array, items: {$ref: "#/components/schemas/MirrorReversedTopic"}}
        groups: {type: array, items: {$ref: "#/components/schemas/MirrorReversedGroup"}}
        waiting: {type: array, items: {type: string}, description: What the finishing topics wait for}
    MirrorReversedTopic:
      type: object
      required: [name, state, partitions, lag, lost, foreign, duplicates]
      properties:
        name: {type: string}
        state: {type: string, enum: [reversing, finishing, finished]}
        partitions: {type: integer}
        lag: {type: integer}
        lost: {type: integer, description: Offsets that never reached the source}
        foreign: {type: integer, description: Records of other producers at the source that are not here}
        duplicates: {type: integer, description: Records that the source has stored twice}
    MirrorReversedGroup:
      type: object
      required: [name, state]
      properties:
        name: {type: string}
        state: {type: string, enum: [copied, clamped, active, ahead, inexact, failed]}
    MirrorReplaced:
      type: object
      required: [name, partitions]
      properties:
        name: {type: string}
        id: {type: string}
        partitions: {type: array, items: {$ref: "#/components/schemas/MirrorReplacedPartition"}}
    MirrorReplacedPartition:
      type: object
      required: [queue, start, end]
      properties:
        broker: {type: string}
        queue: {type: integer}
        start: {type: integer}
        end: {type: integer}
    MirrorTopic:
      type: object
      required: [name, state, partitions, lag, lagMs, lost]
      properties:
        name: {type: string}
        state: {type: string, enum: [mirroring, paused, promoting, switching, promoted, failed]}
        failover: {type: boolean}
        partitions: {type: integer}
        lag: {type: integer, description: Offsets that are not copied or -1 if unknown}
        lagMs: {type: integer, description: Age of the last copied record if there are later ones}
        lost: {type: integer, description: Offsets that the source deleted before they were copied}
        lagAtSwitch: {type: integer, description: Last known lag when the copy ended or -1}
        late: {type: integer, description: Messages read from a RocketMQ source after the promotion}
        aborted: {type: array, items: {$ref: "#/components/schemas/MirrorTransaction"}}
        events: {type: array, items: {$ref: "#/components/schemas/MirrorEvent"}}
        details: {type: array, items: {$ref: "#/components/schemas/MirrorPartition"}}
    MirrorPartition:
      type: object
      required: [partition, source, copied, sourceEnd]
      properties:
        partition: {type: integer}
        source: {type: string}
        copied: {type: integer}
        sourceEnd: {type: integer}
        error: {type: string}
    MirrorTransaction:
      type: object
      required: [partition, producerId, firstOffset]
      properties:
        partition: {type: integer}
        producerId: {type: integer}
        firstOffset: {type: integer}
    MirrorEvent:
      type: object
      required: [time, text]
      properties:
        time: {type: string, format: date-time}
        text: {type: string}
    MirrorGroup:
      type: object
      required: [name, state]
      properties:
        name: {type: string}
        state: {type: string, enum: [copied, clamped, moved, failed]}
    MqttSession:
      type: object
      required: [clientId, principal, connected, node, address, listener, version, connectedAt, expiryMs]
      properties:
        clientId: {type: string}
        principal: {type: string}
        connected: {type: boolean}
        node: {type: integer, description: "Of the latest connection, like address, listener and version"}
        address: {type: string}
        listener: {type: string}
        version: {type: string, enum: ["3.1.1", "5.0"]}
        connectedAt: {type: integer, format: int64, description: Unix time in milliseconds}
        disconnectedAt: {type: integer, format: int64, description: Unix time in milliseconds}
        expiryMs: {type: integer, format: int64, description: How long the session outlasts its connection}
        willTopic: {type: string}
    MqttSessionDetails:
      type: object
      required: [clientId, principal, connected, node, address, listener, version, connectedAt, expiryMs, subscriptions, inFlight, queued]
      properties:
        clientId: {type: string}
        principal: {type: string}
        connected: {type: boolean}
        node: {type: integer, description: "Of the latest connection, like address, listener and version"}
        address: {type: string}
        listener: {type: string}
        version: {type: string, enum: ["3.1.1", "5.0"]}
        connectedAt: {type: integer, format: int64, description: Unix time in milliseconds}
        disconnectedAt: {type: integer, format: int64, description: Unix time in milliseconds}
        expiryMs: {type: integer, format: int64, description: How long the session outlasts its connection}
        willTopic: {type: string}
        subscriptions: {type: array, items: {$ref: "#/components/schemas/MqttSubscription"}}
        inFlight: {type: integer, description: Messages that were sent and not yet acknowledged}
        queued: {type: integer, description: Messages in the memory of the connection's node. Others wait in the log}
    MqttSubscription:
      type: object
      required: [filter, qos]
      properties:
        filter: {type: string, description: Begins with $share/GROUP/ if the subscription is shared}
        qos: {type: integer}
        noLocal: {type: boolean}
        retainAsPublished: {type: boolean}
        id: {type: integer, description: The subscription identifier}
    Retained:
      type: object
      required: [name, bytes, qos, clientId, timestamp, topic, partition, offset, operations]
      properties:
        name: {type: string, description: The MQTT topic}
        payload: {type: string, description: The payload if it is valid UTF-8}
        payloadBase64: {type: string, contentEncoding: base64, description: The payload if it is not valid UTF-8}
        bytes: {type: integer, description: Size of the whole payload}
        truncated: {type: boolean, description: Only the first 1024 bytes are included}
        qos: {type: integer}
        contentType: {type: string}
        clientId: {type: string, description: Of the publisher}
        timestamp: {type: integer, format: int64, description: Unix time in milliseconds}
        expires: {type: integer, format: int64, description: Unix time in milliseconds}
        topic: {type: string, description: The topic that stores the record}
        partition: {type: integer}
        offset: {type: integer, format: int64}
        operations: {$ref: "#/components/schemas/Operations", description: On the topic}
    HalfMessage:
      type: object
      required: [position, topic, partition, group, prepared, checks, bytes, uniqKey, keys, tag, operations]
      properties:
        position: {type: string, description: BROKER/POSITION}
        topic: {type: string}
        partition: {type: integer}
        group: {type: string}
        prepared: {type: integer, format: int64, description: Unix time in milliseconds}
        checks: {type: integer}
        bytes: {type: integer}
        uniqKey: {type: string}
        keys: {type: string}
        tag: {type: string}
        operations: {$ref: "#/components/schemas/Operations", description: On the topic}
    Transaction:
      type: object
      required: [transactionalId, state, producerId, producerEpoch, coordinator, timeoutMs, partitions, operations]
      properties:
        transactionalId: {type: string}
        state: {type: string}
        producerId: {type: integer, format: int64}
        producerEpoch: {type: integer}
        coordinator: {type: integer}
        timeoutMs: {type: integer}
        started: {type: integer, format: int64, description: Unix time in milliseconds}
        partitions: {type: array, items: {$ref: "#/components/schemas/TopicPartition"}}
        operations: {$ref: "#/components/schemas/Operations", description: On the transactional id}
    TopicPartition:
      type: object
      required: [topic, partition]
      properties:
        topic: {type: string}
        partition: {type: integer}
    User:
      type: object
      required: [user, credentials, disabled, canSign]
      properties:
        user: {type: string}
        disabled: {type: boolean, description: The user cannot authenticate.}
        credentials: {type: array, items: {$ref: "#/components/schemas/Credential"}}
        canSign: {type: boolean, description: The node can verify RocketMQ request signatures of the user}
    Credential:
      type: object
      required: [mechanism, iterations]
      properties:
        mechanism: {type: string}
        iterations: {type: integer}
    ACL:
      type: object
      required: [principal, host, operation, permission, resource]
      properties:
        principal: {type: string}
        host: {type: string}
        operation: {type: string}
        permission: {type: string, enum: [Allow, Deny]}
        resource: {type: string}
    Quota:
      type: object
      required: [entity, limits]
      properties:
        entity: {type: object, additionalProperties: {type: string}, description: "Names by user, client-id or ip. An empty name is the default"}
        limits: {type: object, additionalProperties: {type: number}}
