# A single node configured by a mounted file, as in the Apache Kafka image. Environment variables override the file.
# The data volume is mounted at the data directory of that image.
services:
  broker:
    image: "${IMAGE:-duolog:latest}"
    hostname: broker
    ports:
      - "127.0.0.1:9092:9092"
    environment:
      CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_LISTENERS: PLAINTEXT_HOST://:9092,CONTROLLER://:29093,PLAINTEXT://:19092
    volumes:
      - ./config:/mnt/shared/config
      - data:/var/lib/kafka/data
volumes:
  data: {}
