# One node that lets nobody in without a login, and lets nobody do anything without a rule. Kafka's clients log in by SCRAM, and RocketMQ's sign
# their requests; neither sends the password:
#
#   on this machine         Kafka 127.0.0.1:9094     RocketMQ name server 127.0.0.1:9876
#   in the compose network  Kafka duolog:19094       RocketMQ name server duolog:19876
#
# Make the key that keeps passwords encrypted, once; the container's user has to be able to read it. Whoever may run commands in the container
# administers the node, at a listener that nobody else reaches:
#
#   openssl rand -base64 32 > docker/passwords.key
#   docker compose -f docker/compose.secured.yaml up -d --wait
#   docker compose -f docker/compose.secured.yaml exec duolog /duolog user add alice --rocketmq
#   docker compose -f docker/compose.secured.yaml exec duolog /duolog acl add alice all 'topic:*'
#   docker compose -f docker/compose.secured.yaml exec duolog /duolog acl add alice read 'group:*'
#
# Connections are not encrypted, so they should not leave this machine. docs/security.md#tls-for-clients says how to change that.
#
# `make image` makes the image.
services:
  duolog:
    image: "${DUOLOG_IMAGE:-duolog:latest}"
    hostname: duolog
    ports:
      - "127.0.0.1:9094:9094"
      - "127.0.0.1:9876:9876"
      - "127.0.0.1:10911:10911"
    environment:
      DUOLOG_LISTENERS: >-
        PLAINTEXT://127.0.0.1:9092,HTTP://127.0.0.1:8080,
        CLIENTS://:19094,ROCKETMQ://:20911,NAMESRV://:19876,
        CLIENTS_HOST://:9094,ROCKETMQ_HOST://:10911,NAMESRV_HOST://:9876
      DUOLOG_ADVERTISED_LISTENERS: >-
        CLIENTS://duolog:19094,ROCKETMQ://duolog:20911,NAMESRV://duolog:19876,
        CLIENTS_HOST://127.0.0.1:9094,ROCKETMQ_HOST://127.0.0.1:10911,NAMESRV_HOST://127.0.0.1:9876
      DUOLOG_LISTENER_SECURITY_PROTOCOL_MAP: CLIENTS:SASL_PLAINTEXT,CLIENTS_HOST:SASL_PLAINTEXT,ROCKETMQ_HOST:ROCKETMQ,NAMESRV_HOST:NAMESRV
      DUOLOG_AUTHENTICATIONENABLED: "true"
      DUOLOG_ROCKETMQ_PASSWORD_KEY_FILE: /run/secrets/passwords.key
      DUOLOG_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      DUOLOG_SUPER_USERS: User:ANONYMOUS # who has not logged in, which is only possible inside the container
    volumes:
      - data:/data
    secrets: [passwords.key]
    stop_grace_period: 30s
    restart: unless-stopped
volumes:
  data: {}
secrets:
  passwords.key:
    file: ./passwords.key
