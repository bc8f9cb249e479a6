# A three-node cluster with replication factor 3, which tolerates the failure of one node. Each protocol has two
# listeners, because a client receives the advertised address of the listener that it connected to:
#
#   on this machine         Kafka 127.0.0.1:9092, 9192, 9292     RocketMQ name servers 127.0.0.1:9876, 9877, 9878
#   in the compose network  Kafka duolog-1:19092, duolog-2, …    RocketMQ name servers duolog-1:19876, duolog-2, …
#
# MQTT clients connect to any node: 127.0.0.1:1883, 1884 and 1885, or duolog-1:1883, duolog-2:1884 and duolog-3:1885.
#
# Each node has one RocketMQ port per shard: the port of its RocketMQ listener and the next two. The surrounding ports
# serve RocketMQ Java clients up to 4.5.0.
#
# `make image` builds the image. `make cluster-up` starts the cluster and waits until all nodes are healthy.
x-node: &node
  image: "${DUOLOG_IMAGE:-duolog:latest}"
  stop_grace_period: 60s
  restart: unless-stopped
x-settings: &settings
  DUOLOG_CONTROLLER_QUORUM_VOTERS: 1@duolog-1:9093,2@duolog-2:9093,3@duolog-3:9093
  DUOLOG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT_HOST:PLAINTEXT,ROCKETMQ_HOST:ROCKETMQ,NAMESRV_HOST:NAMESRV
services:
  duolog-1:
    <<: *node
    hostname: duolog-1
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:9876:9876"
      - "127.0.0.1:10909-10913:10909-10913"
      - "127.0.0.1:10915:10915"
      - "127.0.0.1:1883:1883"
      - "127.0.0.1:8080:8080"
    environment:
      <<: *settings
      DUOLOG_NODE_ID: "1"
      DUOLOG_LISTENERS: >-
        PLAINTEXT://:19092,ROCKETMQ://:20911,NAMESRV://:19876,
        PLAINTEXT_HOST://:9092,ROCKETMQ_HOST://:10911,NAMESRV_HOST://:9876,
        MQTT://:1883,CONTROLLER://:9093,HTTP://:8080
      DUOLOG_HTTP_API_ACCESS: open # no authentication for the console, as on the other listeners
      DUOLOG_ADVERTISED_LISTENERS: >-
        PLAINTEXT://duolog-1:19092,ROCKETMQ://duolog-1:20911,NAMESRV://duolog-1:19876,
        PLAINTEXT_HOST://127.0.0.1:9092,ROCKETMQ_HOST://127.0.0.1:10911,NAMESRV_HOST://127.0.0.1:9876,
        MQTT://127.0.0.1:1883,CONTROLLER://duolog-1:9093
    volumes:
      - data-1:/data
  duolog-2:
    <<: *node
    hostname: duolog-2
    ports:
      - "127.0.0.1:9192:9192"
      - "127.0.0.1:9877:9877"
      - "127.0.0.1:10919-10923:10919-10923"
      - "127.0.0.1:10925:10925"
      - "127.0.0.1:1884:1884"
      - "127.0.0.1:8081:8080"
    environment:
      <<: *settings
      DUOLOG_NODE_ID: "2"
      DUOLOG_LISTENERS: >-
        PLAINTEXT://:19092,ROCKETMQ://:20911,NAMESRV://:19876,
        PLAINTEXT_HOST://:9192,ROCKETMQ_HOST://:10921,NAMESRV_HOST://:9877,
        MQTT://:1884,CONTROLLER://:9093,HTTP://:8080
      DUOLOG_HTTP_API_ACCESS: open # no authentication for the console, as on the other listeners
      DUOLOG_ADVERTISED_LISTENERS: >-
        PLAINTEXT://duolog-2:19092,ROCKETMQ://duolog-2:20911,NAMESRV://duolog-2:19876,
        PLAINTEXT_HOST://127.0.0.1:9192,ROCKETMQ_HOST://127.0.0.1:10921,NAMESRV_HOST://127.0.0.1:9877,
        MQTT://127.0.0.1:1884,CONTROLLER://duolog-2:9093
    volumes:
      - data-2:/data
  duolog-3:
    <<: *node
    hostname: duolog-3
    ports:
      - "127.0.0.1:9292:9292"
      - "127.0.0.1:9878:9878"
      - "127.0.0.1:10929-10933:10929-10933"
      - "127.0.0.1:10935:10935"
      - "127.0.0.1:1885:1885"
      - "127.0.0.1:8082:8080"
    environment:
      <<: *settings
      DUOLOG_NODE_ID: "3"
      DUOLOG_LISTENERS: >-
        PLAINTEXT://:19092,ROCKETMQ://:20911,NAMESRV://:19876,
        PLAINTEXT_HOST://:9292,ROCKETMQ_HOST://:10931,NAMESRV_HOST://:9878,
        MQTT://:1885,CONTROLLER://:9093,HTTP://:8080
      DUOLOG_HTTP_API_ACCESS: open # no authentication for the console, as on the other listeners
      DUOLOG_ADVERTISED_LISTENERS: >-
        PLAINTEXT://duolog-3:19092,ROCKETMQ://duolog-3:20911,NAMESRV://duolog-3:19876,
        PLAINTEXT_HOST://127.0.0.1:9292,ROCKETMQ_HOST://127.0.0.1:10931,NAMESRV_HOST://127.0.0.1:9878,
        MQTT://127.0.0.1:1885,CONTROLLER://duolog-3:9093
    volumes:
      - data-3:/data
volumes:
  data-1: {}
  data-2: {}
  data-3: {}
