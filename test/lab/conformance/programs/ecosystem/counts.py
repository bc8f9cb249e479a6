"""A stateful count with Quix Streams. Arguments: ADDRESS GROUP TOPIC STATE COUNT. Exits after COUNT records and prints each key's new count."""
import sys

from quixstreams import Application

address, group, topic, state, count = sys.argv[1:]
app = Application(broker_address=address, consumer_group=group, auto_offset_reset="earliest", state_dir=state, commit_interval=0.2,
                  consumer_extra_config={"session.timeout.ms": 6000, "heartbeat.interval.ms": 1500})


def one_more(value, state):
    number = state.get("count", 0) + 1
    state.set("count", number)
    return number


words = app.dataframe(app.topic(topic, key_deserializer="str", value_deserializer="str"))
words = words.apply(one_more, stateful=True)
words.update(lambda number, key, timestamp, headers: print("=", key, number, sep="\t", flush=True), metadata=True)
app.run(count=int(count), timeout=120)
