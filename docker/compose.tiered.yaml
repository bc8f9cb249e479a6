# A single node with tiered storage and hourly backups in MinIO; see docs/tiered-storage.md. Replace the keys before
# you use it for more than a trial.
#
#   on this machine  Kafka 127.0.0.1:9092   RocketMQ name server 127.0.0.1:9876   console http://127.0.0.1:8080
#
#   duolog topic create orders --config remote.storage.enable=true
#
# `make image` builds the image.
x-keys:
  - &access-key "${S3_ACCESS_KEY:-duolog}"
  - &secret-key "${S3_SECRET_KEY:-duolog-secret}"
services:
  duolog:
    image: "${DUOLOG_IMAGE:-duolog:latest}"
    hostname: duolog
    depends_on: [minio]
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:9876:9876"
      - "127.0.0.1:10911:10911"
      - "127.0.0.1:8080:8080"
    environment:
      DUOLOG_LISTENERS: PLAINTEXT://:9092,ROCKETMQ://:10911,NAMESRV://:9876,HTTP://:8080
      DUOLOG_ADVERTISED_LISTENERS: PLAINTEXT://127.0.0.1:9092,ROCKETMQ://127.0.0.1:10911,NAMESRV://127.0.0.1:9876
      DUOLOG_HTTP_API_ACCESS: open # no authentication for the console, as on the other listeners
      DUOLOG_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: "true"
      DUOLOG_REMOTE_LOG_STORAGE_URL: s3://duolog
      DUOLOG_REMOTE_LOG_STORAGE_S3_ENDPOINT: http://minio:9000
      DUOLOG_LOG_LOCAL_RETENTION_MS: "60000"
      DUOLOG_REMOTE_BACKUP_INTERVAL_MS: "3600000"
      AWS_ACCESS_KEY_ID: *access-key
      AWS_SECRET_ACCESS_KEY: *secret-key
    volumes:
      - data:/data
    stop_grace_period: 30s
    restart: unless-stopped
  minio:
    image: "${MINIO_IMAGE:-minio/minio:RELEASE.2025-01-20T14-49-07Z}"
    entrypoint: [sh, -c, "mkdir -p /data/duolog && exec minio server /data"] # the directory becomes the bucket
    environment:
      MINIO_ROOT_USER: *access-key
      MINIO_ROOT_PASSWORD: *secret-key
      MINIO_UPDATE: "off"
      MINIO_BROWSER: "off"
    volumes:
      - bucket:/data
    restart: unless-stopped
volumes:
  data: {}
  bucket: {}
