# The minimal service definition for the apache/kafka image, with only the image name changed.
services:
  broker:
    image: "${IMAGE:-duolog:latest}"
    ports:
      - "127.0.0.1:9092:9092"
