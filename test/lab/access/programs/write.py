"""Runs the attempts on standard input with librdkafka. See ../clients.go for the format."""
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import KafkaError, Producer

USER, AUTHORITY = sys.argv[1:]
# librdkafka maps these broker errors to its own codes.
OWN = {KafkaError._AUTHENTICATION: KafkaError.SASL_AUTHENTICATION_FAILED, KafkaError._UNKNOWN_TOPIC: KafkaError.UNKNOWN_TOPIC_OR_PART}


def write(line):
    row, address, tls, mechanism, secret, topic, patience = line.split("\t")
    codes = []

    def note(error, _message=None):
        codes.append(OWN.get(error.code(), max(error.code(), -1)) if error else 0)

    config = {
        "bootstrap.servers": address, "security.protocol": "ssl" if tls == "true" else "plaintext", "ssl.ca.location": AUTHORITY,
        "message.timeout.ms": int(patience), "topic.metadata.propagation.max.ms": 1, "log_level": 0,
        "error_cb": lambda error: error.code() == KafkaError._AUTHENTICATION and note(error),
    }
    if secret and mechanism == "certificate":
        config |= {"ssl.certificate.location": secret, "ssl.key.location": secret}
    elif secret:
        config |= {"security.protocol": "sasl_" + config["security.protocol"], "sasl.mechanisms": mechanism}
        if mechanism == "OAUTHBEARER":
            config["oauth_cb"] = lambda _: (secret, time.time() + 3600)
        else:
            config |= {"sasl.username": USER, "sasl.password": secret}
    producer = Producer(config)
    producer.produce(topic, row, on_delivery=note)
    while not codes:
        producer.poll(1)
    return codes[0]


with ThreadPoolExecutor(12) as pool:
    for code in pool.map(write, sys.stdin):
        print("=", code)
